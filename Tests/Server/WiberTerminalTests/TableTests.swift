import Testing
import WiberTerminal

@Suite struct TableTests {
    @Test func `a narrow column does not break an address within its port`() {
        let wide = String(repeating: "x", count: 86)
        let table = Table(columns: [.text, .label], rows: [["127.0.0.1:9101", wide]])
        #expect(table.lines(forTerminal: true) == ["127.0.0.1:    " + wide, "9101"])
    }

    @Test func `a pipe gets each row in full on one line`() {
        let wide = String(repeating: "x", count: 120)
        let rows = [["session_46d02ba7d95e8160", wide, wide], ["a", "b"]]
        let lines = Table(columns: [.text, .text, .summary], rows: rows).lines(forTerminal: false)
        #expect(lines.map { $0.split(separator: " ").map(String.init) } == rows)
    }
}
