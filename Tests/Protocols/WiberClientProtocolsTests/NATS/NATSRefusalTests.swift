import Testing
import WiberBase
import WiberClientProtocols

@Suite("NATS error codes of refused publishes")
struct NATSRefusalTests {
    @Test func `errors other than a missing leader have their own codes`() {
        let codes: [(ErrorCode, String)] = [
            (.limit, "10023"), (.restoring, "10118"), (.noTopic, "10059"), (.noLeader, "10008"),
        ]
        for (code, number) in codes {
            var bytes: [UInt8] = []
            NATSWriter.refusal("news", code, "", into: &bytes)
            #expect(String(decoding: bytes, as: UTF8.self).contains("\"err_code\":\(number)"))
        }
    }
}
