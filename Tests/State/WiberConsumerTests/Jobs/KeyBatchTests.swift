import Testing
import WiberBase

@testable import WiberConsumer

@Suite("Several jobs of one key in a pull")
struct KeyBatchTests {
    private static let second = FakeHost.second

    private let rig = Rig()

    /// Creates a FIFO queue with an ack wait of 30 s, and jobs with the keys a, a, b, a, a and b.
    private func create(attempts: UInt64 = 0, retry: ByteString = "0s") {
        rig.host.isJobQueue = true
        rig.host.isFIFOQueue = true
        rig.host.deletions.explainsGaps = false
        rig.create { settings in
            settings.deliveriesMax = attempts
            settings.deadLetterTopic = "q"
            settings.metadata[RetryDelays.metadataKey] = retry
            settings.metadata[KeySource.metadataKey] = "subject"
        }
        rig.publish("a", "a", "b", "a", "a", "b")
    }

    /// Pulls without a wait, and returns the sequences of the jobs.
    @discardableResult
    private func pull(_ batch: UInt64 = 10, id: ByteString? = nil, lease: UInt64 = 30) -> [UInt64] {
        let count = rig.host.deliveries.count
        rig.pull(batch) { request in
            request.isNoWait = true
            request.takesKeyBatches = true
            request.id = id ?? ByteString("pull-\(rig.host.random())")
            request.lease = lease * Self.second
        }
        return rig.host.deliveries[count...].map(\.delivery.sequence.rawValue)
    }

    /// Answers the last delivery of a job.
    @discardableResult
    private func answer(
        _ sequence: UInt64,
        _ answer: JobAnswer = .done(result: nil)
    )
        -> AnswerOutcome?
    {
        defer { rig.run() }
        return rig.host.deliveries.last { $0.delivery.sequence.rawValue == sequence }
            .flatMap { rig.dispatcher.answer(answer, to: $0.delivery, rig.host)?.outcome }
    }

    private func hide(_ sequence: UInt64, for seconds: UInt64) {
        #expect(answer(sequence, .extend(lease: seconds * Self.second, progress: nil)) == .applied)
    }

    private func failOver(if isWanted: Bool = true) throws {
        guard isWanted else { return }
        try rig.flush()
        try rig.failOver()
    }

    @Test func `a pull fills its batch from one key before the next`() {
        create()
        #expect(pull(5) == [1, 2, 4, 5, 3])
        #expect(pull() == [])
    }

    @Test func `a pull that does not ask for batches gets one job of each key`() {
        create()
        rig.pull(10)
        #expect(rig.host.deliveries.map(\.delivery.sequence.rawValue) == [1, 3])
    }

    @Test(arguments: [false, true])
    func `a key waits until the whole batch is finished`(hasFailover: Bool) throws {
        create()
        #expect(pull(3) == [1, 2, 4])
        answer(1)
        answer(4)
        try failOver(if: hasFailover)
        #expect(pull() == [3, 6])
        answer(2)
        #expect(pull() == [5])
    }

    @Test(arguments: [false, true])
    func `a pull stops at the first job that is leased`(hasFailover: Bool) throws {
        create()
        pull()
        hide(4, for: 0)
        try failOver(if: hasFailover)
        #expect(pull() == [])
        hide(1, for: 0)
        #expect(pull() == [1])
        answer(2)
        #expect(pull() == [])
        answer(1)
        #expect(pull() == [4])
    }

    @Test func `the jobs of an expired batch return in order, before the waiting ones`() {
        create()
        #expect(pull(3, lease: 5) == [1, 2, 4] && pull(2) == [3, 6])
        hide(1, for: 8)
        rig.wait(milliseconds: 6_000)
        #expect(pull() == [])
        rig.wait(milliseconds: 3_000)
        #expect(pull() == [1, 2, 4, 5])
    }

    @Test func `a job that waits for its retry holds back the rest of its batch`() {
        create(retry: "10s")
        pull()
        answer(1, .failed(delay: nil, error: ""))
        answer(2, .failed(delay: 0, error: ""))
        #expect(pull() == [])
        rig.wait(milliseconds: 15_000)
        #expect(pull() == [1, 2])
    }

    @Test func `the rest of a batch goes on after a job in its middle has died or is deleted`() {
        create(attempts: 2)
        #expect(pull(3, lease: 5) == [1, 2, 4] && pull(2) == [3, 6])
        answer(2, .terminate(error: ""))
        rig.delete(2..<3)
        rig.wait(milliseconds: 6_000)
        #expect(pull(2, lease: 5) == [1, 4])
        rig.wait(milliseconds: 6_000)
        #expect(rig.dispatcher.progress.job(Sequence(4)).phase == .dead)
        rig.delete(1..<5)
        #expect(pull() == [5])
    }

    @Test(arguments: [false, true])
    func `a repeated pull gets its batch again, but no job behind a touched one`(
        hasFailover: Bool
    ) throws {
        create()
        #expect(pull(3, id: "same") == [1, 2, 4] && pull(2) == [3, 6])
        try failOver(if: hasFailover)
        #expect(pull(3, id: "same") == [1, 2, 4])
        hide(1, for: 0)
        #expect(pull() == [1])
        try failOver(if: hasFailover)
        #expect(pull(3, id: "same") == [])
    }

    @Test func `a reserved batch keeps its order if its pull has left`() throws {
        create()
        rig.commitsAtOnce = false
        pull()
        rig.host.reaches["inbox"] = Reach.none
        try rig.commit()
        rig.run()
        rig.host.reaches = [:]
        rig.commitsAtOnce = true
        #expect(pull() == [1, 2, 4, 5, 3, 6])
    }

    @Test(arguments: 1...3 as ClosedRange<UInt64>)
    func `a reserved batch keeps its order if a smaller repetition has left`(batch: UInt64) throws {
        create()
        rig.commitsAtOnce = false
        pull(4, id: "same")
        pull(batch, id: "same")
        rig.host.reaches["inbox"] = Reach.none
        try rig.commit()
        rig.run()
        rig.host.reaches = [:]
        rig.commitsAtOnce = true
        #expect(pull() == [1, 2, 4, 5, 3, 6])
    }

    @Test func `a batch is sent once although its first lease ends meanwhile`() throws {
        create()
        rig.commitsAtOnce = false
        pull(2, lease: 0)
        try rig.commit()
        rig.host.messageSize = 1 << 20  // Each run sends one job.
        rig.dispatcher.run(rig.host)
        rig.host.now = rig.host.now + .seconds(1)
        rig.commitsAtOnce = true
        rig.run()
        #expect(rig.host.deliveries.map(\.delivery.sequence.rawValue) == [1, 2])
    }

    @Test func `the end of a lease is final`() {
        create()
        pull(2, lease: 5)
        #expect(answer(1) == .applied)
        rig.wait(milliseconds: 6_000)
        #expect(answer(1) == .applied && answer(2) == .stale)
        #expect(answer(2, .extend(lease: Self.second, progress: nil)) == .stale)
    }
}
