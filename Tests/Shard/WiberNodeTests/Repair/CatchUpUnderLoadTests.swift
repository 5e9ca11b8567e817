import Testing
import WiberBase
import WiberLog
import WiberRaft
import WiberTopic

@testable import WiberNode
@testable import WiberReplica
@testable import WiberShardContext

@Suite("Catch-up while clients publish")
struct CatchUpUnderLoadTests {
    /// Three nodes with publishers that store about 50 kB per second in all.
    ///
    /// Node 0 leads every topic, and node 2 falls behind. A disk read returns at most one segment
    /// of 4 KiB, so the duration of reads limits the rate at which a replica can catch up.
    private final class Load {
        let harness: NodeHarness
        let topics: [String]
        private var clients: [TestClient] = []

        init(
            topics count: Int = 1,
            through node: Int = 0,
            window: Int = 4,
            change: (inout NodeHarness.Options) -> Void = { _ in }
        ) {
            topics = (0..<count).map { "t\($0)" }
            var options = NodeHarness.Options()
            options.topics = topics.map { TopicConfiguration(name: $0, replicas: 3) }
            options.log.segmentSize = 4 << 10
            options.log.flushThreshold = 2 << 10
            options.limits.catchUpBytes = 16 << 10
            options.limits.catchUpStepBytes = 1 << 10
            change(&options)
            harness = NodeHarness(options)
            for topic in topics {
                #expect(harness.run { harness.isSettled(topic) })
                #expect(harness.administer(at: 0, .transfer(topic: topic, node: "n1")) == .done)
            }
            clients = topics.map { _ in harness.connect(to: node) }
            for (topic, client) in zip(topics, clients) {
                let request = "PUB \(topic) \(String(repeating: "x", count: 400))"
                let pause = Instant.Span.milliseconds(UInt64(10 * window * count))
                Self.publish(Array(repeating: request, count: window), client, pause, harness)
            }
        }

        /// Sends the requests after every `pause`, unless earlier ones are unanswered.
        private static func publish(
            _ requests: [String],
            _ client: TestClient,
            _ pause: Instant.Span,
            _ harness: NodeHarness
        ) {
            if client.waiting == 0 { harness.ask(client, requests) }
            harness.after(pause) { publish(requests, client, pause, $0) }
        }

        /// Keeps node 2 down for a while, and starts it with reads that take this long.
        func fallBehind(seconds: UInt64, readMilliseconds: UInt64?) {
            harness.kill(2)
            harness.run(for: .seconds(seconds))
            harness.slowReads = readMilliseconds.map { .milliseconds($0) }
            harness.start(2)
        }

        /// The number of committed messages that node 2 lacks.
        var lag: Int { stored(on: 0) - stored(on: 2) }
        var isThrottled: Bool {
            harness.machines[0].core?.metric("wiber_catch_up_throttled_topics") != 0
        }
        var errors: [String] { clients.flatMap(\.replies).filter { !$0.hasPrefix("OK ") } }

        func hasLogged(_ text: String) -> Bool { harness.logLines.contains { $0.contains(text) } }

        /// Runs the cluster, and returns the number of messages stored in each second.
        @discardableResult
        func run(seconds: Int, until isDone: () -> Bool = { false }) -> [Int] {
            var rates: [Int] = []
            while rates.count < seconds, !isDone() {
                let before = stored(on: 0)
                harness.run(for: .seconds(1))
                rates.append(stored(on: 0) - before)
            }
            return rates
        }

        /// Expects that node 2 catches up, while publishers keep a share of their 100 per second.
        func expectCatchUp(within seconds: Int, lagBelow: Int = 50) {
            let rates = run(seconds: seconds) { lag < lagBelow }
            #expect(lag < lagBelow)
            #expect(rates.allSatisfy { $0 >= 20 }, "\(rates)")
            #expect(errors == [])
        }

        private func stored(on node: Int) -> Int {
            guard let core = harness.machines[node].core else { return 0 }
            return topics.compactMap { core.slotOfName[Array($0.utf8)] }.reduce(0) {
                $0 + Int(core.groups[$1].topic.committed.nextSequence.rawValue)
            }
        }
    }

    @Test(arguments: [0, 1])
    func `publishers wait for a replica that is slower than they are`(entryNode: Int) {
        let load = Load(through: entryNode)
        load.fallBehind(seconds: 2, readMilliseconds: 100)
        load.run(seconds: 6)
        #expect(load.isThrottled)
        load.expectCatchUp(within: 30)
        load.harness.slowReads = nil
        load.run(seconds: 2)
        #expect(!load.isThrottled && load.hasLogged("publishers no longer slowed"))
        #expect(load.run(seconds: 2).allSatisfy { $0 >= 95 })
    }

    @Test func `pacing never keeps a fast replica behind, and publishers do not wait`() {
        let load = Load { $0.limits.catchUpPause = .milliseconds(500) }
        load.fallBehind(seconds: 6, readMilliseconds: 20)
        let rates = load.run(seconds: 8) { load.lag < 50 }
        #expect(load.lag < 50)
        #expect(rates.allSatisfy { $0 >= 95 }, "\(rates)")
        #expect(load.harness.counter("catch_up_throttled_seconds", 0) == 0)
    }

    @Test func `a replica catches up on more topics than it fetches at once`() {
        let load = Load(topics: 6, window: 2) { $0.limits.catchUpBytes = 8 << 10 }
        load.fallBehind(seconds: 4, readMilliseconds: 450)
        load.expectCatchUp(within: 90, lagBelow: 150)
    }

    @Test func `a replica catches up while retention deletes the head`() {
        let load = Load {
            $0.topics[0].retention.maxBytes = 80_000
            $0.limits.replicaAbsence = .seconds(1)
        }
        load.fallBehind(seconds: 5, readMilliseconds: 100)
        load.expectCatchUp(within: 45)
        #expect(load.harness.counter("snapshots_installed", 2) > 0)
    }

    @Test func `the move of a busy topic finishes`() {
        let load = Load()
        #expect(
            load.harness.administer(at: 0, .moveTopic(name: "t0", nodes: ["n1", "n2"])) == .done
        )
        load.run(seconds: 3)
        load.harness.slowReads = .milliseconds(100)
        _ = load.harness.administer(at: 0, .setReplicas(name: "t0", 3))
        func voters() -> Int? {
            guard let core = load.harness.machines[0].core,
                let slot = core.slotOfName[Array("t0".utf8)]
            else { return nil }
            return core.groups[slot].raft?.configuration.voters.count
        }
        #expect(voters() == 2)
        load.run(seconds: 60) { voters() == 3 }
        #expect(voters() == 3 && load.errors == [])
    }

    @Test func `a replica that is too slow costs a bounded share, and only for a while`() {
        // Each read returns about three messages.
        let load = Load(window: 1) {
            $0.log.segmentSize = 2 << 10
            $0.log.flushThreshold = 1 << 10
        }
        load.fallBehind(seconds: 2, readMilliseconds: 900)
        let rates = load.run(seconds: 22)
        #expect(rates.allSatisfy { $0 >= 20 } && rates.contains { $0 < 50 }, "\(rates)")
        #expect(rates.suffix(5).allSatisfy { $0 >= 95 }, "\(rates)")
        #expect(load.harness.counter("catch_up_throttles_abandoned", 0) == 1)
        #expect(load.errors == [])
    }

    @Test(arguments: ["crash", "power cut", "hung disk"])
    func `publishers do not wait for a replica that has stopped`(fault: String) {
        let load = Load()
        load.fallBehind(seconds: 4, readMilliseconds: 100)
        load.run(seconds: 6)
        #expect(load.isThrottled)
        switch fault {
        case "crash": load.harness.kill(2)
        case "power cut": load.harness.cutPower(2)
        default: load.harness.machines[2].isDiskHung = true
        }
        load.run(seconds: 2)
        #expect(load.run(seconds: 3).allSatisfy { $0 >= 95 })
        #expect(load.errors == [])
    }

    @Test(arguments: [32 << 20, 256 << 10])
    func `the throttle yields before waiting publishes are refused`(outboxBytes: Int) {
        let load = Load { $0.limits.outboxBytes = outboxBytes }
        load.fallBehind(seconds: 4, readMilliseconds: 100)
        load.run(seconds: 6)
        #expect(load.isThrottled)
        // At the throttled rate, these publishes would take more than ten seconds.
        let client = load.harness.connect(to: 0)
        let request = "PUB t0 \(String(repeating: "x", count: 4_000))"
        for _ in 0..<12 {
            load.harness.ask(client, Array(repeating: request, count: 8))
            load.harness.run(for: .milliseconds(20))
        }
        let replies = load.harness.answers(client, within: .seconds(1))
        #expect(replies.count { $0.hasPrefix("OK ") } == 96)
        #expect(load.errors == [])
    }
}
