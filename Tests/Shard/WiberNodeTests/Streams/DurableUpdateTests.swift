import Testing
import WiberBase
import WiberShardContext

@Suite("Updating a durable consumer")
struct DurableUpdateTests {
    @Test func `an update without the durable name leaves the consumer durable`() {
        let harness = NodeHarness.stream()
        func send(_ action: String, _ settings: String) -> String {
            let payload = #"{"stream_name":"S","action":"\#(action)","config":{\#(settings)}}"#
            let command = AdminCommand.jetStream(
                subject: "CONSUMER.CREATE.S.C",
                payload: Array(payload.utf8)
            )
            guard case .message(let json) = harness.administer(at: 0, command) else { return "" }
            return String(decoding: json, as: UTF8.self)
        }
        #expect(send("create", #""durable_name":"C""#).contains(#""durable_name":"C""#))
        #expect(send("create", #""name":"C""#).number(of: "err_code") == 10_148)
        let updated = send("update", #""name":"C","max_deliver":20"#)
        #expect(updated.number(of: "max_deliver") == 20, "\(updated)")
        #expect(updated.contains(#""durable_name":"C""#) && !updated.contains("inactive_threshold"))
    }
}
