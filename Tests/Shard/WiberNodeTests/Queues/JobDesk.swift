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

    /// Node 0 leads the queue, and the last node gets all requests.
    init(
        nodes: Int = 1,
        _ settings: [String: String] = [:],
        options change: (inout NodeHarness.Options) -> Void = { _ in }
    ) {
        var options = NodeHarness.Options()
        options.nodes = nodes
        change(&options)
        let harness = NodeHarness(options)
        #expect(harness.machines.indices.allSatisfy(harness.becomesReady))
        let defaults = ["key": "subject:2", "retry": "1h..2h", "replicas": "\(nodes)"]
        harness.addQueue("mail", defaults.merging(settings) { $1 })
        self.init(harness)
        lead(on: 0)
    }

    /// Connects to a cluster that has the queue, which is also needed after a restart.
    init(_ harness: NodeHarness) {
        let nodes = harness.machines.count
        self.harness = harness
        entry = nodes - 1
        worker = Worker(harness, on: nodes - 1)
        publisher = harness.natsClient(nodes - 1)
    }

    func lead(on node: Int) {
        guard harness.leader("mail") != node else { return }
        harness.administer(at: 0, .transfer(topic: "mail", node: harness.machines[node].name))
        #expect(harness.run { harness.leader("mail") == node })
    }

    /// Cuts the power of all nodes, starts them again, and returns a new desk.
    func restarted() -> JobDesk {
        for node in harness.machines.indices { harness.cutPower(node) }
        for node in harness.machines.indices { harness.start(node) }
        #expect(harness.machines.indices.allSatisfy(harness.becomesReady))
        #expect(harness.run { harness.isSettled("mail") })
        return JobDesk(harness)
    }

    /// Publishes a job with a payload, and returns the acknowledgement.
    func publish(_ payload: String, key: String = "acme", _ headers: String...) -> String {
        let count = publisher.messages.count
        harness.send(publisher, Array(frame(payload, key: key, headers).utf8))
        #expect(harness.run { publisher.messages.count > count })
        return publisher.replies.last ?? ""
    }

    /// Publishes many jobs without IDs at once.
    func add(count: Int, key: String = "acme", payload: String = "x", _ header: String = "A: b") {
        for start in stride(from: 0, to: count, by: 500) {
            let size = min(500, count - start)
            let expected = publisher.messages.count + size
            let burst = String(repeating: frame(payload, key: key, [header]), count: size)
            harness.send(publisher, Array(burst.utf8))
            #expect(harness.run { publisher.messages.count == expected })
        }
        #expect(publisher.replies.last?.contains("error") == false)
    }

    private func frame(_ payload: String, key: String, _ headers: [String]) -> String {
        let block = "NATS/1.0\r\n" + headers.map { $0 + "\r\n" }.joined() + "\r\n"
        let sizes = "\(block.utf8.count) \(block.utf8.count + payload.utf8.count)"
        return "HPUB mail.\(key).send ack.\(publisher.name) \(sizes)\r\n\(block)\(payload)\r\n"
    }

    func addSchedule(_ name: String = "nightly", cron: String = "@yearly") {
        let settings = #"{"cron":"\#(cron)","subject":"mail.acme.report"}"#
        #expect(ask(ScheduleInfo.table, "SCHEDULE.CREATE.mail.\(name)", settings) != nil)
    }

    /// Pulls a number of jobs, and gives each the verdict.
    func work(_ count: Int, _ verdict: String = "+ACK") {
        let worker = Worker(harness, on: entry)
        worker.send(worker.request("$JS.API.CONSUMER.MSG.NEXT.mail.workers", "\(count)"))
        #expect(worker.waitForMessages(count))
        let length = verdict.utf8.count
        worker.send(worker.ackSubjects.map { "PUB \($0) \(length)\r\n\(verdict)\r\n" }.joined())
        harness.run(for: .milliseconds(500))
        harness.disconnect(worker.client)
    }

    func add(_ id: String, key: String = "acme", delay: String? = nil) {
        let extra = delay.map { "Wiber-Delay: \($0)" } ?? "Kind: plain"
        let reply = harness.publish(publisher, "mail.\(key).send", "Nats-Msg-Id: \(id)", extra)
        #expect((reply.number(of: "seq") ?? 0) > 0, "\(reply)")
    }

    /// Publishes a job and brings it into a state; no other job may be waiting unless it stays so.
    func add(_ id: String, key: String = "acme", in state: JobState) {
        guard state != .unknown else { return }
        guard state != .blocked else {
            _ = publish("x", key: key, "Wiber-Workflow: \(id)", "Wiber-Step: 1", "Wiber-Delay: 1h")
            _ = publish(
                "x",
                key: key,
                "Wiber-Workflow: \(id)",
                "Wiber-Step: 2",
                "Nats-Msg-Id: \(id)"
            )
            return
        }
        add(id, key: key, delay: state == .delayed ? "1h" : nil)
        if ![.delayed, .waiting, .canceled].contains(state) { #expect(pull()) }
        switch state {
        case .retrying: answer(#"-NAK {"reason":"boom"}"#)
        case .dead: answer("+TERM boom")
        case .done: answer("+ACK")
        case .canceling, .canceled: #expect(job("CANCEL", id, key: key)?.state == state)
        case .blocked, .delayed, .waiting, .running, .unknown: break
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

    /// The numbers of jobs by state, without the states that have none.
    var counts: [JobState: UInt64] {
        guard let jobs = ask(QueueInfo.table, "QUEUE.INFO.mail")?.jobs else { return [.unknown: 1] }
        let all: [JobState: UInt64] = [
            .delayed: jobs.delayed, .waiting: jobs.waiting, .running: jobs.running,
            .retrying: jobs.retrying, .dead: jobs.dead, .blocked: jobs.blocked,
        ]
        return all.filter { $0.value > 0 }
    }

    /// The number of messages in the queue's stream.
    var messageCount: UInt64? { text("STREAM.INFO.mail").number(of: "messages") }

    func state(_ id: String, key: String = "acme") -> JobState? { job("INFO", id, key: key)?.state }
}
