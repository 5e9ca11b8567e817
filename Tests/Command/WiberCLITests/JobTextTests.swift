import Testing
import WiberManagementAPI

@testable import WiberCLI

@Suite("The text of a job")
struct JobTextTests {
    private func contents(_ payload: [UInt8], cuts: Bool = true) -> String {
        var message = StoredMessage()
        (message.data, message.dataBase64) = payload.textOrBase64
        return JobText.contents(of: message, cuts: cuts)
    }

    @Test func `headers and a payload cannot control the terminal`() {
        var message = StoredMessage()
        message.headers = ["To": ["\u{1b}[2J"], "Wiber-Dead-Detail": ["a\\nb"]]
        message.data = "a\r\n\u{9b}b"
        #expect(
            JobText.contents(of: message, cuts: true) == #"""
                Headers
                  To: \x1b[2J

                Payload (6 bytes)
                  a\x0d
                  \x9bb
                """#
        )
        #expect(contents([0xff, 0x1b]) == "Payload (2 bytes, in Base64)\n  /xs=")
        #expect(contents([]) == "Payload (0 bytes)")
    }

    @Test func `only a terminal gets a cut payload, which ends with a whole character`() {
        let start = String(repeating: "a", count: 4_095)
        let payload = Array((start + "é").utf8)
        #expect(contents(payload).contains("  \(start)\n\nThe payload is cut"))
        #expect(contents(payload, cuts: false).hasSuffix("aé"))
    }

    @Test func `JSON keeps its value on one line without control characters`() {
        let json = Array("{\r\n\"a\u{9b}\u{7f}\":1e999}".utf8)
        #expect(JobText.line(ofJSON: json) == #"{  "a\u009b\u007f":1e999}"#)
    }

    @Test func `only plain text may reach a terminal unescaped`() {
        #expect(JobText.isPrintable(Array("a\tb\r\né\n".utf8)))
        for payload in [[0x1b], [0xff], [0xc2, 0x9b], [0x61, 0x0d, 0x62]] as [[UInt8]] {
            #expect(!JobText.isPrintable(payload))
        }
    }
}
