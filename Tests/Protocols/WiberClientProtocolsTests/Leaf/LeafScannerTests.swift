import Testing
import WiberBase
import WiberClientProtocols

@Suite("The leaf node protocol")
struct LeafScannerTests {
    /// Scans one operation and writes it again, or describes the failure.
    private func rewritten(_ input: some Collection<UInt8>) -> String {
        Array(input).withUnsafeBytes { bytes in
            var output: [UInt8] = []
            switch LeafScanner.next(in: bytes, payloadMax: 100) {
            case .needMore: return "more"
            case .failed: return "failed"
            case .operation(.interest(let subject, let queue, let weight), _):
                LeafWriter.interest(
                    subject: Array(subject),
                    queue: queue.map { Array($0) },
                    weight: weight,
                    into: &output
                )
            case .operation(.message(let message), _):
                LeafWriter.head(
                    of: message.publish,
                    by: message.target ?? message.publish.subject,
                    queues: message.queueNames.flatMap { $0 + [0x20] },
                    into: &output
                )
                output += Array(message.publish.payload) + "\r\n".utf8
            case .operation: return "other"
            }
            return String(decoding: output, as: UTF8.self)
        }
    }

    @Test(arguments: [
        "LS+ a.>", "LS- a", "LS+ a q 12", "LS- a q", "LMSG a 1\r\nx", "LMSG a r 0\r\n",
        "LMSG a + r q p 1\r\nx", "LMSG a | q 1\r\nx", "HMSG a | q 12 13\r\nNATS/1.0\r\n\r\nx",
        "LMSG d $JS.ACK.S@1.C.1.2.3.4.5@s@t 0\r\n",
    ])
    func `an operation is written as it was read, and no prefix is complete`(text: String) {
        let bytes = Array((text + "\r\n").utf8)
        #expect(rewritten(bytes) == text + "\r\n")
        for length in bytes.indices { #expect(rewritten(bytes.prefix(length)) == "more") }
    }

    @Test(arguments: [
        "", "LS+", "LS+ a q", "LS+ a q -1", "LS- a q 1", "LS+ a\rb", "LMSG", "LMSG 0\r\n",
        "LMSG a 101",
        "LMSG a 18446744073709551616", "LMSG a r q 0\r\n", "LMSG a 1\r\nxy", "HMSG a 0\r\n",
        "HMSG a 2 1\r\nx",
        "PUB a 0", "LS+ " + String(repeating: "a", count: 4_097),
        String(repeating: "a", count: 64 << 10),
    ])
    func `a malformed operation fails`(text: String) {
        #expect(rewritten((text + "\r\n").utf8) == "failed")
    }
}
