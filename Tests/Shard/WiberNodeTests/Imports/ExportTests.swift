import Testing
import WiberBase
import WiberShardContext

@Suite("STREAM.EXPORT")
struct ExportTests {
    private let harness = NodeHarness.tenants(nodes: 1)

    private func export(_ query: String, as client: TestClient) -> String {
        harness.tenantRequest(client, "$JS.API.STREAM.EXPORT.S", query)
    }

    /// A client of a topic with one message, which a standby has followed from the start.
    private func followedTopic(_ retention: String) -> TestClient {
        let client = harness.tenant("A")
        harness.tenantStream(client, "S", #""retention":"\#(retention)""#)
        _ = export(#"{"from":1}"#, as: client)
        harness.tenantRequest(client, "S", "secret", header: "Nats-Msg-Id: 1")
        #expect(export(#"{"from":1}"#, as: client).contains("secret"))
        return client
    }

    @Test(
        arguments: ["limits", "workqueue"],
        [
            ("MSG.DELETE", #"{"seq":1}"#), ("MSG.DELETE", #"{"seq":1,"no_erase":true}"#),
            ("PURGE", ""),
        ]
    )
    func `a deleted message is not exported`(retention: String, deletion: (String, String)) {
        let client = followedTopic(retention)
        #expect(
            harness.tenantRequest(client, "$JS.API.STREAM.\(deletion.0).S", deletion.1).contains(
                "success"
            )
        )
        let part = export(#"{"from":1}"#, as: client)
        #expect(part.contains("WBK1") && !part.contains("secret"))
    }

    @Test(arguments: [("MSG.DELETE", #"{"seq":1}"#), ("PURGE", ""), ("PURGE", #"{"filter":"S"}"#)])
    func `a finished job is exported until a user deletes it`(verb: String, query: String) {
        let client = followedTopic("workqueue")
        harness.tenantRequest(
            client,
            "$JS.API.CONSUMER.CREATE.S.c",
            #"{"stream_name":"S","config":{"durable_name":"c","ack_policy":"explicit"}}"#
        )
        harness.tenantRequest(client, "$JS.API.CONSUMER.MSG.NEXT.S.c")
        harness.tenantRequest(client, client.lastReplySubject)
        #expect(harness.run { harness.messageCount("A/S") == 0 })
        #expect(export(#"{"from":1}"#, as: client).contains("secret"))
        harness.tenantRequest(client, "$JS.API.STREAM.\(verb).S", query)
        #expect(!export(#"{"from":1}"#, as: client).contains("secret"))
    }

    @Test(arguments: ["max_msgs", "max_msgs_per_subject"])
    func `a job that a limit has evicted is not exported`(limit: String) {
        let client = followedTopic("workqueue")
        harness.tenantRequest(
            client,
            "$JS.API.STREAM.UPDATE.S",
            #"{"name":"S","retention":"workqueue","\#(limit)":1}"#
        )
        harness.tenantRequest(client, "S", "newer")
        let part = export(#"{"from":1}"#, as: client)
        #expect(part.contains("newer") && !part.contains("secret"))
    }

    @Test func `one account leaves places for the backups of the others, and for its operator`() {
        let (greedy, other) = (harness.tenant("A"), harness.tenant("B"))
        for client in [greedy, other] { harness.tenantStream(client, "S", #""max_msgs":-1"#) }
        let started = (1...16).count { export(#"{"backup":\#($0)}"#, as: greedy).contains("WBK1") }
        #expect(started == 12)
        #expect(export(#"{"backup":1}"#, as: other).contains("WBK1"))
        #expect(
            "\(harness.administer(.beginBackup(topic: "S"), in: "A") ?? .done)".hasPrefix("block")
        )
    }

    @Test func `abandoned exports of a large message do not hold up a backup`() {
        let harness = NodeHarness.large(nodes: 1)
        let client = harness.natsClient(0)
        harness.send(client, LargePayload(mebibytes: 3).publish(to: "s.a"))
        #expect(harness.run { harness.messageCount("S") == 1 })
        for number in 1...2 {
            for block in 0...1 {
                harness.call(client, "STREAM.EXPORT.S", #"{"backup":\#(number),"block":\#(block)}"#)
            }
        }
        let start = harness.now
        #expect(harness.backUp("S", at: 0).count == 3 && harness.now.since(start) < .seconds(1))
    }

    @Test func `many short exports do not end that of another account`() {
        let (greedy, other) = (harness.tenant("A"), harness.tenant("B"))
        for client in [greedy, other] { harness.tenantStream(client, "S", #""max_msgs":-1"#) }
        _ = export(#"{"backup":1}"#, as: other)
        for number in 1...40 {
            for block in 0...1 {
                _ = export(#"{"backup":\#(number),"block":\#(block)}"#, as: greedy)
            }
        }
        #expect(export(#"{"backup":1,"block":1}"#, as: other).contains("WBK1"))
    }
}
