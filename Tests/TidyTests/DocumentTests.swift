import Foundation
import Testing

@Suite("Tidy: documents")
struct DocumentTests {
    @Test func `no Markdown link is dead`() throws {
        let files = try Project.markdownFiles()
        for file in files {
            for link in Self.links(in: file.text) where !link.contains("://") {
                let parts = link.split(
                    separator: "#",
                    maxSplits: 1,
                    omittingEmptySubsequences: false
                )
                let target = parts[0].isEmpty ? file.path : Self.resolve(parts[0], from: file.path)
                guard Project.exists(target) else {
                    Issue.record("\(file): the link to \(link) is dead")
                    continue
                }
                guard parts.count == 2, target.hasSuffix(".md") else { continue }
                let text = files.first { $0.path == target }?.text ?? ""
                #expect(
                    Self.anchors(in: text).contains(String(parts[1])),
                    "\(file): \(link) names a heading that does not exist"
                )
            }
        }
    }

    /// This covers the citations in comments, and the pages that the product's messages name.
    @Test func `every page and section that the code names exists`() throws {
        let pages = try Dictionary(
            uniqueKeysWithValues: Project.markdownFiles().map {
                ($0.path, Self.anchors(in: $0.text))
            }
        )
        var count = 0
        for folder in [
            "Sources", "Tests", "Benchmarks", "examples", "packaging", "scripts", "console",
        ] {
            let endings: Set = ["swift", "py", "sh", "ts", "tsx", "js", "yaml"]
            for file in try Project.files(under: folder, endings: endings)
            where file.mentions("docs/") {
                for line in file.text.utf8.split(separator: 10).map(Substring.init)
                where line.utf8.contains(47) && line.contains("docs/") {
                    for match in line.matches(of: #/(docs/[\w/-]+\.md)(?:#([\w-]+))?/#) {
                        let anchors = pages[String(match.1)]
                        let exists = match.2.map { anchors?.contains(String($0)) == true }
                        #expect(exists ?? (anchors != nil), "\(file): \(match.0) does not exist")
                        count += 1
                    }
                }
            }
        }
        #expect(count > 500)
    }

    @Test func `the index of the design lists every page`() throws {
        let files = try Project.markdownFiles().filter { $0.path.hasPrefix("docs/design/") }
        let index = try #require(files.first { $0.name == "README.md" })
        #expect(Set(files.map(\.name)).subtracting(Self.links(in: index.text)) == ["README.md"])
    }

    @Test func `the licence is the full Apache licence`() throws {
        let text = try String(
            contentsOf: Project.root.appending(path: "LICENSE"),
            encoding: .utf8
        )
        #expect(text.contains("Version 2.0, January 2004"))
        #expect(text.contains("END OF TERMS AND CONDITIONS"))
    }

    /// The destinations of the inline links in a Markdown text, outside code blocks.
    static func links(in text: String) -> [String] {
        var links: [String] = []
        var isCode = false
        for line in text.split(separator: "\n") {
            if line.hasPrefix("```") { isCode.toggle() }
            if isCode { continue }
            for (index, piece) in line.split(separator: "](", omittingEmptySubsequences: false)
                .enumerated()
            where index > 0 {
                guard let end = piece.firstIndex(of: ")") else { continue }
                links.append(String(piece[..<end]))
            }
        }
        return links
    }

    /// The anchors of a text's headings, as GitHub generates them.
    static func anchors(in text: String) -> Set<String> {
        let headings = text.split(separator: "\n").filter { $0.hasPrefix("#") }
        return Set(
            headings.map { heading in
                heading.drop { $0 == "#" || $0 == " " }.lowercased()
                    .filter { $0.isLetter || $0.isNumber || $0 == " " || $0 == "-" || $0 == "_" }
                    .replacing(" ", with: "-")
            }
        )
    }

    static func resolve(_ link: Substring, from path: String) -> String {
        var parts = path.split(separator: "/").dropLast()
        for part in link.split(separator: "/") {
            switch part {
            case ".": continue
            case "..": parts = parts.dropLast()
            default: parts.append(part)
            }
        }
        return parts.joined(separator: "/")
    }
}
