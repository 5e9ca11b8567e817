import Testing
import WiberBase

@Suite("The hash of a request with an Idempotency-Key")
struct RequestHashTests {
    @Test(arguments: ["", "+5"])
    func `it covers the subject, the increment and the body`(increment: String) {
        let lines =
            "NATS/1.0\r\nA: b\r\n" + (increment.isEmpty ? "" : "Nats-Incr: \(increment)\r\n")
        // Some of these hashes have fewer than eight digits.
        for body in (0..<100).map(String.init) {
            let hash = CRC32C.checksum(Array("s.a\r\n\(increment)\r\n\(body)".utf8))
            let block = Array(body.utf8).withUnsafeBytes {
                RequestHash.adding(
                    to: Array("\(lines)\r\n".utf8),
                    subject: Array("s.a".utf8),
                    payload: $0
                )
            }
            let expected = "\(lines)\(Header.requestHash): \(String(hash, radix: 16))\r\n\r\n"
            #expect(block == Array(expected.utf8))
        }
    }
}
