import Testing
import WiberBase

@testable import WiberConsumer

@Suite("Weights, idle workers, and the priority of retries")
struct TurnOrderTests {
    private let rig = Rig()

    private func create(inFlight: ByteString = "unlimited", isJobQueue: Bool = true) {
        rig.host.isJobQueue = isJobQueue
        rig.create {
            $0.metadata = [
                "wiber.key": "subject", "wiber.key.in_flight": inFlight, "wiber.priorities": "true",
                RetryDelays.metadataKey: "1s",
            ]
        }
    }

    private func setWeight(_ weight: UInt8, of key: ByteString) {
        var limits = KeyLimits()
        limits.weight = weight
        rig.dispatcher.setLimits(limits, of: key, at: rig.host.now)
    }

    private func publish(_ subject: String, times: Int) {
        for _ in 0..<times { rig.publish(subject) }
    }

    /// Returns the subjects of the messages that a request gets.
    private func pull(_ batch: UInt64) -> [String] {
        let earlier = rig.host.deliveries.count
        rig.pull(batch)
        return rig.host.deliveries.dropFirst(earlier).compactMap {
            rig.host.messages[$0.delivery.sequence.rawValue]?.subject
        }
    }

    /// Takes messages, and lets their leases end.
    ///
    /// Their retries are then due.
    private func fail(_ count: UInt64) {
        #expect(pull(count).count == count)
        rig.wait(milliseconds: 40_000)
    }

    // MARK: Weights

    @Test func `a key gets as many turns as its weight, also after a failover`() throws {
        create()
        setWeight(3, of: "a")
        for _ in 0..<40 { rig.publish("a", "b", "c") }
        #expect(pull(10).joined() == "aabacbaaac")
        try rig.failOver()
        #expect(pull(50).count { $0 == "a" } == 30)
        #expect(rig.dispatcher.keyReport(rig.host).overrides.map(\.ownWeight) == [3])
        setWeight(1, of: "a")
        // The key now has more than its share of the running jobs.
        #expect(pull(9).count { $0 == "a" } == 0)
        #expect(rig.log["C"]?.progress.keyRecords.isEmpty == true)
    }

    @Test func `a key with long jobs gets its share of the workers, and then the idle ones`() {
        create(isJobQueue: false)
        setWeight(3, of: "b")
        publish("a", times: 20)
        publish("b", times: 30)
        #expect(pull(8).count { $0 == "a" } == 2)
        for finished: UInt64 in 21...44 {
            #expect(rig.ack(finished))
            #expect(pull(1) == ["b"])
        }
        #expect(pull(5).joined() == "aaaaa")
    }

    @Test func `a key at its limit keeps the rest of its turns, and holds back no other`() {
        create(inFlight: "1", isJobQueue: false)
        setWeight(3, of: "a")
        for _ in 0..<20 { rig.publish("a", "b", "c") }
        var order = ""
        for _ in 0..<10 {
            order += pull(1).joined()
            rig.ack(rig.host.deliveries.last?.delivery.sequence.rawValue ?? 0)
        }
        #expect(order == "aaabcaaabc")
        #expect(pull(9).joined() == "abc")
    }

    @Test func `reservations that are given back use none of a key's turns`() throws {
        create(isJobQueue: false)
        setWeight(3, of: "a")
        for _ in 0..<9 { rig.publish("a", "b") }
        rig.commitsAtOnce = false
        rig.pull(6, to: "gone") { _ in }
        rig.host.reaches["gone"] = Reach.none
        try rig.commit()
        rig.commitsAtOnce = true
        #expect(rig.run().isEmpty)
        #expect(pull(8).joined() == "aaabaaab")
    }

    @Test func `a weight holds among so many keys that each round is sorted`() {
        create(isJobQueue: false)
        setWeight(100, of: "a")
        for key in 0..<1_050 { rig.publish("k\(key)", "k\(key)") }
        publish("a", times: 300)
        #expect(pull(1_150).count { $0 == "a" } == 100)
    }

    @Test(arguments: [[32, 0], [32, 1], [32, 101], [32]] as [[UInt8]])
    func `an invalid weight in a record is refused`(bytes: [UInt8]) {
        #expect(throws: CodecError.self) {
            try bytes.withUnsafeBytes {
                var reader = ByteReader($0)
                return try KeyLimits(&reader)
            }
        }
    }

    // MARK: Idle workers

    @Test func `the heartbeats of idle workers and a job for one of them cost few steps`() {
        create()
        var request = PullRequest()
        request.batch = 10
        request.isNoWait = true
        request.expiry = 60 * FakeHost.second
        request.heartbeat = FakeHost.second
        var dispatcher = rig.dispatcher
        for _ in 0..<2_000 {
            rig.host.now = rig.host.now + Instant.Span(nanoseconds: 400_000)
            dispatcher.pull(request, inbox: [1], horizon: rig.host.nextSequence, rig.host)
        }
        rig.dispatcher = dispatcher
        rig.publish("a")
        #expect(rig.run().count == 1 && rig.host.statuses == [.noMessages])
        #expect(rig.dispatcher.takeSteps() < 10)
        rig.wait(milliseconds: 1_100)
        #expect(rig.host.statuses.count >= 2_000)
        #expect(rig.dispatcher.takeSteps() < 100 * 2_000)
    }

    // MARK: Retries

    @Test(arguments: [false, true])
    func `only in a queue does an urgent message overtake due retries`(isJobQueue: Bool) {
        create(isJobQueue: isJobQueue)
        publish("a?", times: 20)
        fail(20)
        rig.publish("a?", "a!")
        let order = pull(22)
        #expect(order.firstIndex(of: "a!") == (isJobQueue ? 0 : 20))
        // A retry still goes first within its priority.
        #expect(rig.host.deliveries.last?.delivery.count == 1)
    }

    @Test func `urgent retries overtake others, and leave them every tenth turn`() {
        create()
        publish("a?", times: 5)
        publish("a!", times: 30)
        fail(35)
        let order = pull(20)
        #expect(order.count { $0 == "a?" } == 2 && order.first == "a!")
    }

    @Test func `urgent retries do not starve the waiting jobs of their key`() {
        create()
        publish("a!", times: 30)
        fail(30)
        rig.publish("a?")
        #expect(pull(10).last == "a?")
    }

    @Test func `an ordered key's retry goes before its urgent job`() {
        create(inFlight: "1")
        rig.publish("a?")
        fail(1)
        rig.publish("a!")
        #expect(pull(5) == ["a?"])
    }
}
