import TestDisk
import Testing
import WiberBase
import WiberJetStream
import WiberShardContext

@Suite("A queue drains on a full disk, and its counts add up")
struct FullDiskJobTests {
    /// The free space at which no job can move, at which only publishes are refused, and at which
    /// a limit is near.
    private static let (exhausted, low, short): (UInt64, UInt64, UInt64) = (
        32 << 20, 200 << 20, (256 << 20) + (64 << 10)
    )

    private func setSpace(_ free: UInt64, _ harness: NodeHarness) {
        for node in harness.machines.indices {
            harness.handle(node, .diskSpace(free: free, of: 100 << 30))
        }
        harness.run(for: .milliseconds(500))
    }

    @Test(arguments: [
        ["ordered": "true"], ["max_running": "1"], ["key": "none", "max_running": "2"],
    ])
    func `jobs that die without space for their dead forms hold back no others`(
        settings: [String: String]
    ) {
        let desk = JobDesk(settings)
        desk.add(count: 6)
        setSpace(Self.exhausted, desk.harness)
        for verdict in ["+TERM", "+TERM", "+TERM", "+ACK", "+TERM", "+ACK"] {
            #expect(desk.pull())
            desk.answer(verdict)
        }
        #expect(desk.counts == [.dead: 4] && desk.messageCount == 4)
        setSpace(50 << 30, desk.harness)
        desk.harness.run(for: .seconds(1))
        #expect(desk.ask(JobChanges.table, "JOB.RETRY.mail", #"{"state":"dead"}"#)?.changed == 4)
    }

    @Test func `a job that was delayed ends without hiding earlier outcomes`() {
        let desk = JobDesk()
        desk.add("early", in: .running)
        desk.answer("+ACK")
        _ = desk.publish("x", "Nats-Msg-Id: late", "Wiber-Delay: 1s")
        desk.harness.run(for: .seconds(2))
        setSpace(Self.exhausted, desk.harness)
        desk.work(1, "+ACK")
        #expect(desk.state("early") == .done && desk.state("late") == .done)
    }

    @Test func `a new leader does not let such a job hold its key`() {
        let desk = JobDesk(nodes: 3, ["ordered": "true"])
        desk.add("a", in: .running)
        desk.add("b")
        setSpace(Self.exhausted, desk.harness)
        desk.answer("+TERM")
        desk.harness.kill(desk.harness.leader("mail") == 2 ? 1 : desk.harness.leader("mail") ?? 0)
        desk.harness.run(for: .seconds(5))
        #expect(desk.pull())
        #expect(desk.counts == [.dead: 1, .running: 1])
    }

    @Test func `the age limit of dead jobs needs no space`() {
        let desk = JobDesk(["dead_max_age": "5s", "expire_after": "10s"])
        desk.add(count: 3)
        setSpace(Self.exhausted, desk.harness)
        #expect(desk.pull())
        desk.answer("+TERM")
        desk.harness.run(for: .seconds(3))
        #expect(desk.messageCount == 3)
        desk.harness.run(for: .seconds(8))
        #expect(desk.messageCount == 2)
        desk.harness.run(for: .seconds(6))
        #expect(desk.messageCount == 0)
    }

    @Test func `a queue of another origin than SQS keeps its expired jobs`() {
        let desk = JobDesk(["expire_after": "5s"])
        desk.add(count: 3)
        setSpace(Self.exhausted, desk.harness)
        desk.harness.run(for: .seconds(10))
        #expect(desk.messageCount == 3)
        setSpace(Self.low, desk.harness)
        setSpace(50 << 30, desk.harness)
        desk.harness.run(for: .seconds(2))
        #expect(desk.counts == [.dead: 3])
    }

    @Test func `a move starts only with space for both of its copies`() {
        let desk = DeadQueueDesk()
        desk.sqs.send("a")
        setSpace(100 << 20, desk.harness)
        #expect(desk.sqs.receive(#""VisibilityTimeout":0"#).bodies == ["a"])
        desk.kill([])
        #expect(desk.sqs.counts == ["0", "1", "0"] && desk.harness.messageCount("dlq") == 0)
        setSpace(Self.low, desk.harness)
        desk.harness.run(for: .seconds(3))
        #expect(desk.sqs.receive(queue: "dlq").bodies == ["a"])
    }

    @Test func `messages move to a dead-letter queue while publishes are refused`() {
        let desk = DeadQueueDesk()
        for body in ["a", "b"] { desk.sqs.send(body) }
        setSpace(Self.low, desk.harness)
        #expect(
            desk.sqs.receive(#""MaxNumberOfMessages":2,"VisibilityTimeout":0"#).bodies.count == 2
        )
        #expect(desk.sqs.receive().bodies.isEmpty)
        desk.harness.run(for: .seconds(3))
        #expect(desk.sqs.receive(queue: "dlq").bodies == ["a", "b"])
        #expect(desk.sqs.counts == ["0", "0", "0"])
    }

    @Test func `messages that have no space to move are counted, and move later`() {
        let desk = DeadQueueDesk()
        for body in ["a", "b"] { desk.sqs.send(body) }
        setSpace(Self.exhausted, desk.harness)
        #expect(
            desk.sqs.receive(#""MaxNumberOfMessages":2,"VisibilityTimeout":0"#).bodies.count == 2
        )
        #expect(desk.sqs.receive().bodies.isEmpty)
        #expect(desk.sqs.counts == ["0", "2", "0"])
        #expect(desk.info("q").moveProblem.contains("is full"))
        setSpace(50 << 30, desk.harness)
        desk.harness.run(for: .seconds(3))
        #expect(desk.counts == [0, 2])
    }

    @Test(arguments: [false, true])
    func `expired SQS messages give way, and other dead jobs stay`(expiresFirst: Bool) {
        let desk = JobDesk { $0.app = AppSettings() }
        let (harness, sqs) = (desk.harness, SQSClient(desk.harness, on: 0))
        let retention = DeadQueueDesk.attribute("MessageRetentionPeriod", "60")
        #expect(sqs.call("CreateQueue", retention).outcome == "OK")
        for body in ["terminated", "running", "waiting", "waiting"] { sqs.send(body) }
        desk.worker.send(desk.worker.request("$JS.API.CONSUMER.MSG.NEXT.q.workers", "1"))
        #expect(desk.worker.waitForMessages(1))
        desk.answer("+TERM")
        #expect(sqs.receive(#""VisibilityTimeout":62"#).bodies == ["running"])
        if expiresFirst {
            harness.run(for: .seconds(65))
            #expect(harness.messageCount("q") == 4)
        }
        setSpace(expiresFirst ? Self.short : Self.exhausted, harness)
        harness.run(for: .seconds(expiresFirst ? 3 : 65))
        #expect(harness.messageCount("q") == 1)
        #expect(harness.machines[0].core?.metric("wiber_jobs_expired_deleted_total") == 3)
    }
}
