import Testing

@Suite("Tidy: Swift code in documents")
struct SwiftExampleTests {
    @Test func `the README shows the whole example package's program, in under 20 lines`() throws {
        let programs = try Project.swiftFiles(under: "examples/jobs/Sources")
        try #require(programs.count == 1)
        let readme = try #require(try Project.markdownFiles().first { $0.path == "README.md" })
        #expect(Self.blocks(in: readme.text).first == programs[0].text)
        #expect(programs[0].lineCount < 20)
    }

    @Test func `every Swift block for users is copied from code that is compiled and run`() throws {
        let programs = try ["Snippets", "examples", "Tests/Server/WiberEmbeddedTests"]
            .flatMap { try Project.swiftFiles(under: $0) }
            // A reader's package is beside the clone, and the example package is inside it.
            .map { Self.unindented($0.text.replacing(#""../..""#, with: #""../wiber""#)) }
        let pages = [
            "README.md", "docs/tutorial.md", "docs/first-programs.md", "docs/how-to/", "Sources/",
        ]
        for file in try Project.markdownFiles() where pages.contains(where: file.path.hasPrefix) {
            for block in Self.blocks(in: file.text) {
                let code = Self.unindented(block)
                let isCopied = programs.contains { $0.contains(code) }
                #expect(isCopied, "\(file): no file in Snippets has this code:\n\(block)")
            }
        }
    }

    private static func blocks(in text: String) -> [String] {
        text.split(separator: "```swift\n", omittingEmptySubsequences: false).dropFirst()
            .map { String($0.prefix(upTo: $0.firstRange(of: "```")?.lowerBound ?? $0.endIndex)) }
    }

    /// The lines without their indentation, each between two newlines.
    private static func unindented(_ text: String) -> String {
        "\n" + text.split(separator: "\n").map { $0.drop { $0 == " " } + "\n" }.joined()
    }
}
