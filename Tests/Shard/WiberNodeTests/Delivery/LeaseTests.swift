import Testing
import WiberBase
import WiberShardContext

@Suite("Leases and retry deadlines across a change of leader")
struct LeaseTests {
    enum Change: CaseIterable {
        case kill
        case transfer
        /// A single node is killed and started again.
        case crash
        /// A single node is stopped and started again.
        case restart
    }

    /// The stream `S` with three messages, its consumer `C`, and a worker that outlives the leader.
    private final class Scene {
        let harness: NodeHarness
        let change: Change
        private(set) var worker: Worker
        private var start: Instant

        init(_ change: Change, _ settings: String) {
            let nodes = change == .kill || change == .transfer ? 3 : 1
            self.change = change
            harness = NodeHarness.stream(nodes: nodes, replicas: nodes)
            #expect(harness.addConsumer(more: settings).number(of: "err_code") == nil)
            harness.store(letters: "aaa")
            worker = Worker(harness, on: ((harness.leader("S") ?? 0) + 1) % nodes)
            start = harness.now
        }

        /// Runs until `seconds` after the start.
        func run(to seconds: UInt64) {
            harness.run(for: (start + .seconds(seconds)).since(harness.now))
        }

        func changeLeader(downtime: Instant.Span = .seconds(0)) {
            let old = harness.leader("S") ?? 0
            switch change {
            case .kill: harness.kill(old)
            case .transfer:
                let next = harness.machines[(old + 1) % 3].name
                #expect(harness.administer(at: old, .transfer(topic: "S", node: next)) == .done)
            case .crash, .restart:
                if change == .crash { harness.kill(0) } else { harness.handle(0, .shutdown) }
                #expect(harness.run { harness.machines[0].core == nil })
                harness.run(for: downtime)
                harness.start(0)
                #expect(harness.becomesReady(0))
            }
            #expect(harness.run { harness.leader("S") != nil })
            harness.run(for: .milliseconds(100))
            worker = Worker(harness, on: harness.leader("S") ?? 0)
        }

        /// Waits for a delivery of the first message, and returns the whole seconds since the start.
        func secondOfRedelivery() -> UInt64? {
            let known = worker.sequences.count
            worker.pull("9")
            let hasCome = harness.run(within: .seconds(60)) {
                worker.sequences.dropFirst(known).contains(1)
            }
            return hasCome ? harness.now.since(start).nanoseconds / 1_000_000_000 : nil
        }

        func answer(_ subject: String, _ verdict: String) {
            worker.send("PUB \(subject) \(verdict.utf8.count)\r\n\(verdict)\r\n")
        }
    }

    private static let wait = #""ack_wait":10000000000"#

    @Test(arguments: Change.allCases, [1, 2])
    func `deliveries that fill max_ack_pending keep their ack wait`(change: Change, limit: Int) {
        let scene = Scene(change, #"\#(Self.wait),"max_ack_pending":\#(limit)"#)
        scene.worker.take(limit)
        scene.run(to: 4)
        scene.changeLeader()
        #expect(scene.secondOfRedelivery() == 10)
    }

    @Test(arguments: [Change.kill, .crash], [#""max_ack_pending":1"#, Self.keyed])
    func `the last delivery before a failure keeps its lease`(change: Change, settings: String) {
        let scene = Scene(change, "\(Self.wait),\(settings)")
        scene.worker.take(1)
        scene.changeLeader()
        #expect(scene.secondOfRedelivery() ?? 0 >= 10)
        #expect(scene.worker.deliveries.first == "s1/c2/d2/p2")
    }

    private static let keyed = #""metadata":{"wiber.key":"subject"}"#

    @Test func `the next leader accepts the ack for the last delivery`() {
        let scene = Scene(.kill, #""max_ack_pending":1"#)
        let subjects = scene.worker.take(1)
        scene.changeLeader()
        scene.worker.confirm(subjects)
        scene.worker.take(1)
        #expect(scene.worker.deliveries == ["s2/c2/d1/p1"])
    }

    @Test func `the last push before a failure keeps its lease`() {
        let scene = Scene(.kill, #"\#(Self.wait),"max_ack_pending":1,"deliver_subject":"out""#)
        let worker = scene.worker
        worker.send("SUB out 2\r\n")
        #expect(worker.waitForMessages(1))
        scene.changeLeader()
        scene.run(to: 9)
        #expect(worker.sequences == [1])
        #expect(worker.waitForMessages(2))
    }

    @Test(arguments: Change.allCases)
    func `a progress report extends the lease at the next leader`(change: Change) {
        let scene = Scene(change, #"\#(Self.wait),"max_ack_pending":1"#)
        let subject = scene.worker.take(1)[0]
        scene.run(to: 8)
        scene.answer(subject, "+WPI")
        scene.run(to: 11)
        // The worker cannot report while a single node is down.
        scene.changeLeader(downtime: .seconds(9))
        let second = scene.secondOfRedelivery() ?? 0
        switch change {
        case .transfer: #expect(second == 18)
        case .kill: #expect(second == 21)
        case .crash, .restart: #expect((30...31).contains(second))
        }
    }

    @Test(arguments: Change.allCases, [3, 30])
    func `a nak's delay ends on time`(change: Change, ackWait: Int) {
        let scene = Scene(change, #""ack_wait":\#(ackWait)000000000"#)
        scene.answer(scene.worker.take(1)[0], "-NAK 10s")
        scene.run(to: 5)
        scene.changeLeader()
        #expect(scene.secondOfRedelivery() == 10)
    }

    @Test(arguments: Change.allCases)
    func `a backoff ends on time`(change: Change) {
        let scene = Scene(change, #""backoff":[1000000000,10000000000]"#)
        scene.worker.take(1)
        for second in [2, 12] as [UInt64] {
            scene.run(to: second)
            // Each pull must come after the deadline that the one before has set.
            scene.harness.run(for: .milliseconds(10 * second))
            scene.worker.take(1)
        }
        #expect(scene.worker.sequences == [1, 1, 1])
        scene.run(to: 17)
        scene.changeLeader()
        #expect(scene.secondOfRedelivery() == 22)
    }

    @Test func `a deadline survives checkpoints`() {
        let scene = Scene(.crash, #""ack_wait":3600000000000"#)
        scene.answer(scene.worker.take(1)[0], "-NAK 40s")
        for _ in 0..<100 where scene.harness.counter("consumer_checkpoints", 0) == 0 {
            scene.harness.store(letters: String(repeating: "b", count: 20))
        }
        #expect(scene.harness.counter("consumer_checkpoints", 0) > 0)
        scene.changeLeader()
        scene.run(to: 39)
        #expect(scene.worker.take(1).count == 1 && scene.worker.sequences == [2])
        scene.run(to: 41)
        #expect(scene.worker.take(1).count == 1 && scene.worker.sequences == [2, 1])
    }

    @Test(arguments: [0, 7_200] as [UInt64], ["+WPI", "-NAK 9s", ""])
    func `a step of cluster time moves no deadline`(ahead: UInt64, verdict: String) {
        let scene = Scene(.transfer, Self.wait)
        for machine in scene.harness.machines { machine.clockAhead = 3_600_000_000_000 }
        scene.run(to: 20)
        let subject = scene.worker.take(1)[0]
        if !verdict.isEmpty { scene.answer(subject, verdict) }
        scene.run(to: 21)
        for machine in scene.harness.machines { machine.clockAhead = ahead * 1_000_000_000 }
        scene.run(to: 25)
        scene.changeLeader()
        #expect(scene.secondOfRedelivery() == (verdict == "-NAK 9s" ? 29 : 30))
    }

    @Test(arguments: ["+ACK", "-NAK"])
    func `an answer that was sent to a dead leader reaches the next one`(verdict: String) throws {
        let scene = Scene(.kill, #""ack_wait":600000000000,"max_ack_pending":1"#)
        let (worker, subject) = (scene.worker, scene.worker.take(1)[0])
        scene.run(to: 1)
        scene.harness.cutPower(try #require(scene.harness.leader("S")))
        scene.answer(subject, verdict)
        scene.run(to: 6)
        worker.take(1)
        #expect(worker.sequences == [1, verdict == "+ACK" ? 2 : 1])
    }

    @Test func `a leader without a majority delivers no job of a serial consumer`() throws {
        let scene = Scene(.kill, #""max_ack_pending":1"#)
        let leader = try #require(scene.harness.leader("S"))
        let worker = Worker(scene.harness, on: leader)
        scene.harness.isolate(leader)
        worker.pull("1")
        #expect(!worker.waitForMessages(1))
    }

    @Test(arguments: [0, 5] as [UInt64])
    func `a pull waits for one commit, also during another one`(pause: UInt64) throws {
        let scene = Scene(.kill, Self.keyed)
        let harness = scene.harness
        harness.store(letters: "b")
        let worker = Worker(harness, on: try #require(harness.leader("S")))
        scene.run(to: 1)
        harness.linkDelay = .milliseconds(20)
        worker.pull("1")
        harness.run(for: .milliseconds(pause))
        worker.pull("1")
        harness.run(for: .milliseconds(60))
        #expect(worker.sequences.sorted() == [1, 4])
    }

    @Test func `the no-wait pulls of one turn all find nothing behind a busy key`() {
        let scene = Scene(.crash, Self.keyed)
        let worker = scene.worker
        worker.pull("1")
        #expect(worker.waitForMessages(1))
        let pull = worker.request("$JS.API.CONSUMER.MSG.NEXT.S.C", #"{"batch":5,"no_wait":true}"#)
        worker.send(pull + pull + pull)
        scene.harness.run(for: .milliseconds(100))
        #expect(worker.statuses.map { $0.prefix(3) } == ["404", "404", "404"])
    }

    @Test func `a transfer gives back a job that was reserved and not sent`() throws {
        let scene = Scene(.transfer, #""ack_wait":600000000000,"max_ack_pending":1"#)
        scene.harness.linkDelay = .milliseconds(5)
        scene.worker.pull(#"{"batch":1,"expires":1000000}"#)
        scene.run(to: 1)
        #expect(scene.worker.sequences.isEmpty)
        scene.changeLeader()
        scene.worker.take(1)
        #expect(scene.worker.deliveries == ["s1/c1/d1/p2"])
    }
}
