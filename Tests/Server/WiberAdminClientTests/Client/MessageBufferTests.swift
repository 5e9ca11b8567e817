import Testing
import WiberManagementAPI
import WiberNodeClient

@Suite("The output for stored messages")
struct MessageBufferTests {
    private func text(_ fill: (inout MessageBuffer) -> Void) -> String {
        var (buffer, text) = (MessageBuffer(), "")
        fill(&buffer)
        buffer.flush { text = String(decoding: $0, as: UTF8.self) }
        return text
    }

    @Test func `the JSON of a message is that of its document`() {
        var message = StoredMessage()
        (message.sequence, message.lamport, message.late) = (7, .max, false)
        (message.time, message.eventTime, message.subject, message.id) = ("t", "e", "s", "i")
        message.data = String(decoding: UInt8(0)...127, as: UTF8.self) + "ü\u{2028}"
        message.headers = ["b": ["1", "2"], "a10": [""], "a9": ["/"], "C": ["\""]]
        (message.dataBase64, message.headersBase64) = ("/w==", "AA==")
        message.subjectBase64 = "/g=="
        #expect(text { $0.addJSON(message) } == String(decoding: message.json, as: UTF8.self))
    }

    @Test(arguments: [("a b", "a b"), ("", "(empty)"), ("ü\n\u{1B}\t\u{7F}", "ü\\n\\x1b\t\\x7f")])
    func `a payload stays on its line`(payload: String, shown: String) {
        var message = StoredMessage()
        (message.sequence, message.time) = (7, "2026-01-01T00:00:00.123456789Z")
        (message.subject, message.data, message.id) = ("s", payload, "i")
        let expected = "7  2026-01-01T00:00:00.123Z  s  \(shown)\n    Nats-Msg-Id: i\n"
        #expect(text { $0.addText(message) } == expected)
    }
}
