import Testing
import WiberBase
import WiberShardContext

@Suite("Resetting a consumer")
struct ConsumerResetTests {
    @Test func `a consumer that is reset and deleted in one turn does not return after a restart`()
    {
        let harness = NodeHarness.stream()
        func command(_ verb: String, _ payload: String = "", of name: String = "C") -> AdminCommand
        {
            .jetStream(subject: "CONSUMER.\(verb).S.\(name)", payload: Array(payload.utf8))
        }
        func errorCode(_ command: AdminCommand) -> UInt64? {
            guard case .message(let json) = harness.administer(at: 0, command) else { return 0 }
            return String(decoding: json, as: UTF8.self).number(of: "err_code")
        }
        // The deletion of a topic's last consumer clears the state in any case, so keep another.
        for name in ["C", "D"] {
            let settings = #"{"stream_name":"S","config":{"durable_name":"\#(name)"}}"#
            #expect(errorCode(command("CREATE", settings, of: name)) == nil)
        }
        harness.handle(0, .admin(1, command("RESET")))
        #expect(errorCode(command("DELETE")) == nil)
        harness.run(for: .seconds(1))
        harness.kill(0)
        harness.start(0)
        #expect(harness.becomesReady(0))
        #expect(errorCode(command("INFO")) == 10_014)
    }
}
