import Testing
import WiberBase
import WiberJetStream
import WiberShardContext

@Suite("A node's own requests")
struct RequesterTests {
    private func ask(_ harness: NodeHarness, _ subject: String, _ json: String = "") -> String {
        let command = AdminCommand.jetStream(subject: subject, payload: Array(json.utf8))
        let outcome = harness.administer(at: 2, command)
        guard case .message(let response) = outcome else { return String(describing: outcome) }
        return String(decoding: response, as: UTF8.self)
    }

    @Test(arguments: ["QUEUE.INFO.mail", "JOB.LIST.mail", "STREAM.INFO.mail"])
    func `a read goes on with the next leader`(subject: String) {
        let desk = JobDesk(nodes: 3)
        desk.harness.isolate(0)
        let reply = ask(desk.harness, subject)
        #expect(reply.hasPrefix("{") && !reply.contains(#""error":"#), "\(reply)")
    }

    @Test func `a client learns that its read was lost with the leader`() {
        let desk = JobDesk(nodes: 3)
        let client = desk.harness.natsClient(2)
        desk.harness.isolate(0)
        let line = "PUB $JS.API.STREAM.INFO.mail ack.\(client.name) 0\r\n\r\n"
        desk.harness.send(client, Array(line.utf8))
        #expect(desk.harness.run(within: .seconds(4)) { client.messages.count == 1 })
    }

    @Test func `a change without an ID is not repeated`() {
        let desk = JobDesk(nodes: 3)
        desk.add("a")
        desk.harness.isolate(0)
        let reply = ask(desk.harness, "JOB.CANCEL.mail.acme", #"{"id":"a"}"#)
        #expect(reply.contains("may or may not take effect"), "\(reply)")
        #expect(desk.state("a") == .waiting)
    }

    @Test func `a wait does not reach a new queue of the same name`() {
        let desk = JobDesk(nodes: 3)
        desk.add("a")
        let client = desk.harness.natsClient(2)
        let json = #"{"id":"a","wait":60000000000}"#
        let line = "PUB $JS.API.JOB.INFO.mail.acme ack.\(client.name) \(json.utf8.count)"
        desk.harness.send(client, Array("\(line)\r\n\(json)\r\n".utf8))
        desk.harness.run(for: .milliseconds(500))
        #expect(desk.text("STREAM.DELETE.mail").contains(#""success":true"#))
        desk.harness.addQueue("mail", ["key": "subject:2"])
        desk.harness.run(for: .seconds(70))
        #expect(client.replies.count { $0.contains("stream not found") } == 1, "\(client.replies)")
        #expect(client.messages.count == 1)
    }
}
