import Testing
import WiberBase
import WiberJetStream
import WiberShardContext

@testable import WiberNode

@Suite("A job and its lease share a commit")
struct SharedCommitTests {
    private static let next = "$JS.API.CONSUMER.MSG.NEXT.mail.workers"

    /// Lets a worker wait for jobs, and the logs come to rest.
    private func awaitJobs(_ desk: JobDesk, count: Int = 1, options: String = "") {
        let pull = #"{"batch":\#(count),"expires":60000000000\#(options)}"#
        desk.worker.send(desk.worker.request(Self.next, pull))
        desk.harness.run(for: .seconds(2))
    }

    /// Publishes jobs in one write, without waiting for their acknowledgements.
    private func begin(_ jobs: [(key: String, header: String)], _ desk: JobDesk, on node: Int = 0) {
        let frames = jobs.map { key, header in
            let block = "NATS/1.0\r\n\(header)\r\n\r\n"
            let size = block.utf8.count
            return "HPUB mail.\(key).send \(size) \(size + 1)\r\n\(block)x\r\n"
        }
        Worker(desk.harness, on: node).send(frames.joined())
    }

    /// Returns the most syncs that any node has needed for `work`.
    private func syncs(_ harness: NodeHarness, _ work: () -> Void) -> UInt64? {
        func counts() -> [UInt64] {
            harness.machines.map { $0.core?.metric("wiber_log_flushes_total") ?? 0 }
        }
        harness.slowWrites = 20...20
        let before = counts()
        work()
        return zip(counts(), before).map { $0 - $1 }.max()
    }

    @Test(
        arguments: [1, 3],
        [
            ["key": "none"], [:], ["ordered": "true"], ["message_priorities": "true"],
            ["key": "none", "rate": "100/s"], ["key_rate": "100/s"], ["expire_after": "1h"],
        ]
    )
    func `a waiting worker gets a new job after one sync`(nodes: Int, settings: [String: String]) {
        let desk = JobDesk(nodes: nodes, settings)
        awaitJobs(desk)
        let count = syncs(desk.harness) {
            begin([("acme", "Nats-Msg-Id: a")], desk, on: nodes - 1)
            #expect(desk.worker.waitForMessages(1))
        }
        #expect(count == 1)
        #expect(desk.counts == [.running: 1])
    }

    @Test func `a pull with a limit on bytes shares the commit too`() {
        let desk = JobDesk()
        awaitJobs(desk, options: #","max_bytes":1000"#)
        let count = syncs(desk.harness) {
            begin([("acme", "A: b")], desk)
            #expect(desk.worker.waitForMessages(1))
        }
        #expect(count == 1)
    }

    @Test func `an HTTP worker gets a new job after one sync`() {
        let desk = JobDesk { $0.app = AppSettings() }
        let worker = HTTPWorker(desk.harness)
        worker.begin("topics/mail/consumers/workers/next?wait=20s")
        desk.harness.run(for: .seconds(2))
        let count = syncs(desk.harness) {
            begin([("acme", "A: b")], desk)
            #expect(worker.finish().status == 200)
        }
        #expect(count == 1)
    }

    @Test(arguments: ["q", "q.fifo"])
    func `a long poll of SQS gets a new message after one sync`(queue: String) {
        let harness = JobDesk { $0.app = AppSettings() }.harness
        let (receiver, sender) = (SQSClient(harness), SQSClient(harness))
        let isFIFO = queue == "q.fifo"
        sender.call(
            "CreateQueue",
            isFIFO ? #""Attributes":{"FifoQueue":"true"}"# : "",
            queue: queue
        )
        receiver.begin("ReceiveMessage", #""WaitTimeSeconds":20"#, queue: queue)
        harness.run(for: .seconds(2))
        let group = isFIFO ? #","MessageGroupId":"g","MessageDeduplicationId":"d""# : ""
        let count = syncs(harness) {
            sender.begin("SendMessage", #""MessageBody":"x"\#(group)"#, queue: queue)
            #expect(receiver.finish().status == 200)
        }
        #expect(count == 1)
    }

    @Test(arguments: ["none", "subject:2"])
    func `a delayed job is leased in the commit that makes it ready`(key: String) {
        let desk = JobDesk(["key": key])
        desk.add("a", delay: "5s")
        awaitJobs(desk)
        #expect(desk.worker.sequences == [])
        let count = syncs(desk.harness) { #expect(desk.worker.waitForMessages(1)) }
        #expect(count == 1)
        #expect(desk.worker.sequences == [2])
    }

    @Test(arguments: ["none", "subject:2"])
    func `the forms between uncommitted jobs are neither sent nor counted`(key: String) {
        let desk = JobDesk(["key": key])
        awaitJobs(desk, count: 3)
        begin([("a", "A: b"), ("a", "Wiber-Delay: 1h"), ("a", "A: b")], desk)
        desk.harness.run(for: .seconds(1))
        #expect(desk.worker.sequences == [1, 3])
        #expect(desk.counts == [.running: 2, .delayed: 1])
        let deleted = desk.harness.machines[0].core?.metrics().first { metric in
            metric.name == "wiber_consumer_messages_total"
                && metric.labels.contains { $0.1 == "deleted" }
        }
        #expect(deleted?.value == 0)
    }

    @Test(arguments: [
        ["key": "none", "max_running": "1"], ["max_running": "1"], ["ordered": "true"],
    ])
    func `uncommitted jobs obey the limits`(settings: [String: String]) {
        let desk = JobDesk(settings)
        awaitJobs(desk, count: 2)
        begin([("acme", "A: b"), ("acme", "A: b")], desk)
        desk.harness.run(for: .seconds(1))
        #expect(desk.worker.sequences == [1])
        desk.answer("+ACK")
        #expect(desk.worker.sequences == [1, 2])
    }

    @Test(arguments: ["none", "subject:2"])
    func `a leader without a majority neither sends nor counts the job`(key: String) {
        let desk = JobDesk(nodes: 3, ["key": key])
        let worker = Worker(desk.harness, on: 0)
        worker.send(worker.request(Self.next, "1"))
        desk.harness.run(for: .seconds(1))
        desk.harness.isolate(0)
        begin([("acme", "Nats-Msg-Id: lost")], desk)
        desk.harness.run(for: .milliseconds(100))
        #expect(desk.harness.machines[0].core?.metric("wiber_consumer_pending") == 0)
        #expect(desk.harness.run { desk.harness.leads("mail", 1) || desk.harness.leads("mail", 2) })
        desk.add("a")
        desk.harness.heal()
        desk.harness.run(for: .seconds(3))
        desk.lead(on: 0)
        // The next job has the sequence of the lost one, and nothing of its reservation.
        #expect(worker.sequences == [])
        #expect(desk.counts == [.waiting: 1])
        #expect(desk.pull() && desk.worker.sequences == [1])
    }

    @Test func `the answers and pulls during one sync share the entries of the next`() {
        let desk = JobDesk(["key": "none"])
        desk.add(count: 41)
        awaitJobs(desk, count: 21)
        let before = desk.harness.chunks("mail", 0).count
        desk.harness.slowWrites = 100...100
        for receipt in desk.worker.ackSubjects.prefix(21) {
            desk.worker.send(desk.worker.request(receipt, "+ACK"))
            desk.worker.send(desk.worker.request(Self.next, "1"))
            desk.harness.run(for: .milliseconds(2))
        }
        #expect(desk.worker.waitForMessages(41))
        // The first answer has a commit of its own. A state may take two entries.
        let kinds = desk.harness.chunks("mail", 0).dropFirst(before).map(\.header.kind)
        #expect(kinds.count { $0 == .messages } == 2 && kinds.count <= 6, "\(kinds)")
    }
}
