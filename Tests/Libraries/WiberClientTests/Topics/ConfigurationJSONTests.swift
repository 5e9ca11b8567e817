import Testing
import WiberClient

@Suite("A topic's configuration as JSON")
struct ConfigurationJSONTests {
    private func rewritten(_ bytes: some Sequence<UInt8>) -> String? {
        try? Topic.Configuration(json: Payload(bytes)).json().text
    }

    @Test(arguments: [
        (" [ true ,\tfalse,\r\nnull, {}, [] ] ", "[true,false,null,{},[]]"),
        ("[0,-7,18446744073709551616,0.5,1e3,2.0]", "[0,-7,18446744073709551616,0.5,1000,2]"),
        (#""é\u00e9\ud83d\uDE00\/\"\\\n\t""#, #""éé😀/\"\\\n\t""#),
        (#"{"":"","b":{"c":1}}"#, #"{"":"","b":{"c":1}}"#),
    ])
    func `an unknown field keeps its value`(value: String, expected: String) {
        let bytes = Array(#"{"a":\#(value)}"#.utf8)
        #expect(rewritten(bytes) == #"{"a":\#(expected)}"#)
        #expect(bytes.indices.allSatisfy { rewritten(bytes[..<$0]) == nil })
    }

    @Test func `invalid JSON is refused`() {
        let values = [
            "", "01", "1.", "-", "+1", "1e", "1e999", "tru", "nil", "[1,]", "[1 2]", "{1:2}", "1}{",
            "\"\n\"", #""\x""#, #""\u12""#, #""\ud83d""#, #""\ud83d\u0041""#, #""\ude00""#,
        ]
        for value in values { #expect(rewritten(#"{"a":\#(value)}"#.utf8) == nil, "\(value)") }
        let damaged: [UInt8] = #"{"a":"?"}"#.utf8.map { $0 == UInt8(ascii: "?") ? 0xff : $0 }
        #expect(rewritten(damaged) == nil)
    }
}
