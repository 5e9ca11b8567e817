import Testing

@Suite("Tidy: comments")
struct CommentTests {
    @Test func `no comment starts with Who or What`() throws {
        for file in try Project.swiftFiles(under: "Sources") + Project.swiftFiles(under: "Tests")
        where file.mentions("Who", "What") {
            for line in Self.commentsWithoutSubject(in: file.text) {
                Issue.record("\(file):\(line): name the subject, such as the leader or the client")
            }
        }
    }

    @Test func `only the first word of a comment is checked`() {
        let text = """
            /// What is left.
            let a = "// Who"  // Who asks.

            // Whole segments are deleted, whatever they contain.
            // What follows is on a later line.
            """
        #expect(Self.commentsWithoutSubject(in: text) == [1, 2])
    }

    /// The lines on which a comment starts with the word "Who" or "What".
    static func commentsWithoutSubject(in text: String) -> [Int] {
        let code = SwiftCode(text)
        let lines = code.lines
        var endOfBlock = -1
        return code.comments.compactMap { text, line in
            let isTrailing = lines[line - 1].contains { $0 != " " }
            let isFirst = isTrailing || line != endOfBlock + 1
            if !isTrailing { endOfBlock = line }
            let word = text.drop { $0 == "/" || $0 == " " }.prefix(while: \.isLetter)
            return isFirst && (word == "Who" || word == "What") ? line : nil
        }
    }
}
