import Foundation
import Testing

@Suite("Tidy: reference pages")
struct ReferencePageTests {
    @Test func `every header and metadata key of Wiber is documented`() throws {
        let files = try Project.swiftFiles(under: "Sources")
        var names: [String] = []
        // The names of queues, loggers and files are no keys.
        for line in files.flatMap({ $0.text.utf8.split(separator: 10) }).map(Substring.init)
        where line.utf8.contains(34) && !line.contains("label: \"") {
            guard line.contains("Wiber-") || line.contains("\"wiber.") else { continue }
            names += line.matches(of: #/[^-](Wiber(?:-[A-Z][a-z]+)+-?)/#).map {
                String($0.output.1)
            }
            names += line.matches(of: #/"(wiber\.(?!pid)[a-z_.]+)"/#).map { String($0.output.1) }
        }
        let texts = names.map { $0.hasSuffix("-") ? "| `\($0)" : "| `\($0)`" }
        try Self.expect(texts, on: "docs/reference/headers.md")
    }

    @Test func `every row of the table of headers is listed in a section`() throws {
        let files = try Project.swiftFiles(of: "WiberBase").filter {
            $0.name == "Header+Table.swift"
        }
        let names = Self.captures(of: #/= Self\(\s*"([\w-]+)"/#, in: files)
        let families = Self.captures(of: #/family: "([\w-]+)"/#, in: files).map { $0 + "*" }
        try Self.expect((names + families).map { "| `\($0)` |" }, on: "docs/reference/headers.md")
    }

    private static func captures(
        of pattern: Regex<(Substring, Substring)>,
        in files: [TextFile]
    ) -> [String] {
        files.flatMap { file in file.text.matches(of: pattern).map { String($0.output.1) } }
    }

    private static func expect(_ texts: [String], on path: String) throws {
        let page = try String(contentsOf: Project.root.appending(path: path), encoding: .utf8)
        #expect(!texts.isEmpty, "The search of the sources for \(path) found nothing.")
        let missing = Set(texts).filter { !page.contains($0) }.sorted()
        #expect(missing.isEmpty, "Add the missing entries to \(path).")
    }
}
