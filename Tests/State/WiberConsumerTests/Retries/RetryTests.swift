import Testing
import WiberBase

@testable import WiberConsumer

@Suite("Retry delays, waiting retries and errors")
struct RetryTests {
    private let rig = Rig()
    private var progress: ConsumerProgress { rig.dispatcher.progress }

    private func create(_ metadata: [ByteString: ByteString] = [:], attempts: UInt64 = 0) {
        rig.create { settings in
            settings.metadata = metadata
            settings.metadata[RetryDelays.metadataKey] = "4s..8s"
            settings.ackPendingMax = 2
            settings.deliveriesMax = attempts
        }
    }

    /// Returns the sequences that a worker gets now, and lets the rest of its request expire.
    @discardableResult
    private func take() -> [UInt64] {
        let count = rig.host.deliveries.count
        rig.pull(10) { $0.expiry = 1_000_000 }
        rig.wait(milliseconds: 1)
        return rig.host.deliveries[count...].map(\.delivery.sequence.rawValue)
    }

    private func fail(_ sequences: UInt64..., reason: String = "down") {
        for sequence in sequences { rig.ack(sequence, .fail(delay: 0, reason: reason)) }
        rig.run()
    }

    @Test(arguments: ["", "5", "..", "5s..", "1h..5s", "0s..1s", "1s..2s..3s", "1s..400d"])
    func `invalid delays are refused`(text: String) { #expect(RetryDelays(text) == nil) }

    @Test func `the delay doubles up to its limit`() {
        create()
        rig.publish("a")
        take()
        for full: UInt64 in [4_000, 8_000, 8_000] {
            fail(1)
            rig.wait(milliseconds: full * 3 / 4 - 10)
            #expect(take() == [])
            rig.wait(milliseconds: full / 4 + 20)
            #expect(take() == [1])
        }
        #expect(RetryDelays("1ms..4ms")?.bounds(afterAttempt: .max) == 3_000_000...4_000_000)
    }

    @Test(arguments: [false, true])
    func `a waiting retry has no place, and needs one to return`(hasKey: Bool) {
        create(hasKey ? ["wiber.key": "subject", "wiber.key.in_flight": "2"] : [:])
        rig.publish("a", "a", "a", "a", "a")
        #expect(take() == [1, 2])
        fail(1, 2)
        #expect(take() == [3, 4])
        #expect(rig.info.ackPending == 4)
        #expect(rig.info.retrying == 2)
        rig.wait(milliseconds: 5_000)
        #expect(take() == [])
        rig.ack(3)
        rig.ack(4)
        #expect(rig.floor == "c0/s0")
        #expect(take().sorted() == [1, 2])
    }

    @Test func `an ordered key waits for its retry, also after a failover`() throws {
        create(["wiber.key": "subject"])
        rig.publish("a", "a")
        take()
        fail(1)
        #expect(take() == [])
        try rig.flush()
        try rig.failOver()
        rig.publish("b")
        #expect(take() == [3])
        #expect(rig.dispatcher.retryingCount(ofKey: "a") == 1)
        try rig.dispatcher.intervene(.retry, in: Sequence(1), rig.host)
        #expect(take() == [1])
        #expect(rig.log["C"]?.progress.lastError(of: Sequence(1))?.text == "down")
    }

    @Test func `a late acknowledgement finishes a message that has timed out`() {
        create(["wiber.key": "subject"])
        rig.publish("a", "a")
        take()
        rig.wait(milliseconds: 31_000)
        #expect(progress.retryingCount == 1)
        #expect(progress.lastError(of: Sequence(1))?.text == "timeout")
        rig.ack(1)
        #expect(take() == [2])
    }

    @Test func `a new leader releases the key of a deleted retry`() throws {
        create(["wiber.key": "subject"])
        rig.publish("a", "a")
        take()
        fail(1)
        try rig.flush()
        rig.delete(1..<2)
        try rig.failOver()
        #expect(take() == [2])
    }

    @Test func `a failed last attempt is dead at once`() {
        create(["wiber.dlq": "D"], attempts: 1)
        rig.publish("a")
        take()
        rig.ack(1, .fail(delay: 3_600 * FakeHost.second, reason: "no"))
        #expect(progress.deadLetter(Sequence(1))?.cause == .failed("no"))
    }

    @Test func `a failed message stays open while memory is short`() {
        create()
        rig.publish("a")
        take()
        rig.host.hasSpareMemory = false
        rig.host.hasMemory = false
        fail(1)
        #expect(rig.info.retriesLackMemory)
        #expect(progress.lastError(of: Sequence(1))?.isDropped == true)
        rig.host.hasMemory = true
        rig.wait(milliseconds: 1_000)
        #expect(progress.retryingCount == 1)
    }

    @Test func `texts that no message has are dropped`() throws {
        create()
        rig.publish("a")
        take()
        for number in 0..<500 { fail(1, reason: "error \(number)") }
        #expect(progress.errors.memoryBytes < 20_000)
        try rig.flush()
        #expect(rig.log["C"]?.progress.lastError(of: Sequence(1))?.text == "error 499")
        rig.ack(1)
        try rig.flush()
        #expect(rig.log["C"]?.progress.retryBytes == 0)
    }

    @Test(arguments: 0..<20 as Range<UInt64>)
    func `random verdicts and failovers keep the log equal to the leader, and all jobs end`(
        seed: UInt64
    ) throws {
        var random = RandomSource(seed: seed)
        let limit: ByteString = seed % 2 == 0 ? "1" : "2"
        let keyed: [ByteString: ByteString] = [
            "wiber.key": "subject", "wiber.key.in_flight": limit, "wiber.priorities": "true",
        ]
        create(seed % 3 == 0 ? [:] : keyed, attempts: 4)
        rig.pieceBytes = 100
        for _ in 0..<300 {
            let sequence =
                rig.host.deliveries.suffix(Int(random.below(5)) + 1).first?.delivery.sequence
                .rawValue ?? 0
            switch random.below(12) {
            case 0, 1: rig.publish(["a", "a!", "b", "c?", "-"][Int(random.below(5))])
            case 2, 3, 4: fail(sequence, reason: "error \(random.below(3))")
            case 5: rig.ack(sequence)
            case 6: rig.delete(sequence..<sequence + 1)
            case 7: rig.wait(milliseconds: random.below(9_000))
            case 8:
                try rig.flush()
                try #require(rig.log["C"]?.progress.sortedRuns == progress.sortedRuns)
                try rig.failOver()
            default: take()
            }
        }
        for _ in 0..<100 {
            rig.wait(milliseconds: 2_000)
            for sequence in take() { rig.ack(sequence) }
        }
        #expect(progress.unfinishedCount == 0)
    }

    @Test func `a late message is still late after its retry`() throws {
        rig.create { settings in
            settings.metadata[RetryDelays.metadataKey] = "4s"
            settings.reorderWindow = FakeHost.second
        }
        let start = rig.host.time
        rig.publish("a", eventTime: start)
        rig.wait(milliseconds: 5_000)
        rig.publish("a", eventTime: Timestamp(start.rawValue - FakeHost.second))
        try #require(take() == [1, 2])
        fail(2)
        try rig.flush()
        try rig.failOver()
        rig.wait(milliseconds: 5_000)
        #expect(take() == [2])
        #expect(rig.host.deliveries.map(\.isLate) == [false, true, true])
    }
}
