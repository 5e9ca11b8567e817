import Testing
import WiberClient

@Suite("Header fields as text")
struct HeaderFieldTests {
    @Test func `a header needs a valid name and a value without line breaks`() {
        #expect(Headers.Field(parsing: "Key:Value")?.value == "Value")
        #expect(Headers.Field(parsing: "Key:  a: b")?.value == "a: b")
        for text in ["", "Key", ":x", "a b:c", "Key:a\r\nX:y", "Ké:x"] {
            #expect(Headers.Field(parsing: text) == nil, "\(text)")
        }
    }

    @Test func `names and colons are matched as bytes`() {
        let headers: Headers = ["\u{212A}V-Operation": "DEL"]
        #expect(headers["KV-Operation"] == nil)
        #expect(Headers.Field(parsing: "Key:\u{301}")?.value == "\u{301}")
    }
}
