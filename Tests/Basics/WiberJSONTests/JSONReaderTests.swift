import Testing
import WiberJSON

@Suite("The JSON pull parser")
struct JSONReaderTests {
    private func read<Value>(
        _ text: String,
        _ body: (inout JSONReader) throws(JSONError) -> Value
    ) -> Result<Value, JSONError> {
        let bytes = Array(text.utf8)
        return bytes.withUnsafeBytes { raw in
            var reader = JSONReader(raw)
            do throws(JSONError) {
                let value = try body(&reader)
                try reader.end()
                return .success(value)
            } catch {
                return .failure(error)
            }
        }
    }

    private func integer(_ text: String) -> Result<Int64?, JSONError> {
        read(text) { (reader) throws(JSONError) in try reader.integer() }
    }

    private func isValue(_ text: String) -> Bool {
        (try? read(text) { (reader) throws(JSONError) in try reader.skip() }.get()) != nil
    }

    @Test func `integers are parsed`() {
        #expect(integer(" 0 ") == .success(0))
        #expect(integer("-0") == .success(0))
        #expect(integer("-17") == .success(-17))
        #expect(integer("9223372036854775807") == .success(.max))
        #expect(integer("null") == .success(nil))
    }

    @Test(arguments: [
        "", "-", "- 0", "-\t1", "+1", "01", "-01", "1.5", "1e2", "1 2", "0x1",
        "9223372036854775808", "--1", "1-",
    ])
    func `other values are refused as integers`(text: String) {
        #expect(throws: JSONError.self, "\(text)") { try integer(text).get() }
    }

    @Test(arguments: ["0", "-1", "1.25", "-0.5e+10", "1E-2", "[1, 2.0]", "{\"a\": 10}"])
    func `any valid number can be skipped`(text: String) {
        #expect(isValue(text), "\(text)")
    }

    @Test(arguments: [
        "- 1", "+", ".5", "1.", "1e", "1e+", "00", "1+1", "1..2", "-", "--", "[1 2]", "e5",
    ])
    func `a malformed number cannot be skipped`(text: String) {
        #expect(!isValue(text), "\(text)")
    }
}
