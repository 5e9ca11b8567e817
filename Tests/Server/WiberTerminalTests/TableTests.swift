import Testing
import WiberTerminal

@Suite struct TableTests {
    @Test func `a narrow column does not break an address within its port`() {
        let wide = String(repeating: "x", count: 86)
        let table = Table(columns: [.text, .label], rows: [["127.0.0.1:9101", wide]])
        #expect(table.lines == ["127.0.0.1:    " + wide, "9101"])
    }
}
