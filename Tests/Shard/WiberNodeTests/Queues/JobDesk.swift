import Testing
import WiberBase
import WiberJetStream
import WiberShardContext

/// A cluster with the queue `mail`, whose key is the second token, with a publisher and a worker.
struct JobDesk {
    let harness: NodeHarness
    let worker: Worker
    /// The node that gets all requests.
    private let entry: Int
    private let publisher: TestClient

    /// With three nodes, each topic of the queue has another leader, and node 0 leads `mail`.
    init(nodes: Int = 1, _ settings: [String: String] = [:]) {
        let defaults = ["key": "subject:2", "retry": "1h..2h", "replicas": "\(nodes)"]
        let harness = NodeHarness.queue(nodes: nodes, defaults.merging(settings) { $1 })
        for (index, topic) in ["mail", "DELAYED_mail", "DEAD_mail"].prefix(nodes).enumerated()
        where harness.leader(topic) != index {
            _ = harness.administer(
                at: 0,
                .transfer(topic: topic, node: harness.machines[index].name)
            )
            #expect(harness.run { harness.leader(topic) == index })
        }
        self.harness = harness
        entry = nodes - 1
        worker = Worker(harness, on: nodes - 1)
        publisher = harness.natsClient(nodes - 1)
    }

    func add(_ id: String, key: String = "acme", delay: String? = nil) {
        let extra = delay.map { "Wiber-Delay: \($0)" } ?? "Kind: plain"
        let reply = harness.publish(publisher, "mail.\(key).send", "Nats-Msg-Id: \(id)", extra)
        #expect((reply.number(of: "seq") ?? 0) > 0, "\(reply)")
    }

    /// Publishes a job and brings it into a state; no other job may be waiting unless it stays so.
    func add(_ id: String, key: String = "acme", in state: JobState) {
        guard state != .unknown else { return }
        add(id, key: key, delay: state == .delayed ? "1h" : nil)
        if ![.delayed, .waiting, .canceled].contains(state) { #expect(pull()) }
        switch state {
        case .retrying: answer(#"-NAK {"reason":"boom"}"#)
        case .dead: answer("+TERM boom")
        case .done: answer("+ACK")
        case .canceling, .canceled: #expect(job("CANCEL", id, key: key)?.state == state)
        case .delayed, .waiting, .running, .unknown: break
        }
    }

    /// Asks for one job, and returns whether it arrives.
    func pull() -> Bool {
        let count = worker.ackSubjects.count
        let subject = "$JS.API.CONSUMER.MSG.NEXT.mail.workers"
        worker.send(worker.request(subject, #"{"batch":1,"expires":1500000000}"#))
        return worker.waitForMessages(count + 1, within: .seconds(2))
    }

    /// Answers the last delivery.
    func answer(_ verdict: String, settling span: Instant.Span = .milliseconds(500)) {
        worker.send("PUB \(worker.ackSubjects.last ?? "") \(verdict.utf8.count)\r\n\(verdict)\r\n")
        harness.run(for: span)
    }

    func text(_ subject: String, _ payload: String = "") -> String {
        let command = AdminCommand.jetStream(subject: subject, payload: Array(payload.utf8))
        let outcome = harness.administer(at: entry, command)
        guard case .message(let json) = outcome else { return "\(String(describing: outcome))" }
        return String(decoding: json, as: UTF8.self)
    }

    /// Returns a response, and records an issue if it is an error.
    func ask<Response>(
        _ table: FieldTable<Response>,
        _ subject: String,
        _ payload: String = ""
    ) -> Response? {
        let response = text(subject, payload)
        #expect(!response.contains("err_code"), "\(subject): \(response)")
        return try? table.decode(Array(response.utf8))
    }

    func job(_ verb: String, _ id: String, key: String = "acme") -> JobStatus? {
        ask(JobStatus.table, "JOB.\(verb).mail.\(key)", #"{"id":"\#(id)"}"#)
    }

    func state(_ id: String, key: String = "acme") -> JobState? { job("INFO", id, key: key)?.state }
}
