import Testing
import WiberBase

@testable import WiberConsumer

@Suite("Leases, pulls and answers in a queue")
struct JobLeaseTests {
    private static let second = FakeHost.second
    private static let channel = ChannelID(rawValue: 7)

    private let rig = Rig()

    /// Creates a queue with an ack wait of 30 s, and three jobs.
    private func create(attempts: UInt64 = 3, retry: ByteString = "10s", hasKeys: Bool = false) {
        rig.host.isJobQueue = true
        rig.host.deletions.explainsGaps = false
        rig.create { settings in
            settings.deliveriesMax = attempts
            settings.deadLetterTopic = "q"
            settings.metadata[RetryDelays.metadataKey] = retry
            if hasKeys { settings.metadata[KeySource.metadataKey] = "subject" }
        }
        rig.publish("a", "b", "c")
    }

    /// Pulls without a wait, and returns the jobs as `sequence/count`.
    @discardableResult
    private func pull(
        _ batch: UInt64 = 1,
        _ change: (inout PullRequest) -> Void = { _ in }
    )
        -> [String]
    {
        let count = rig.host.deliveries.count
        rig.pull(batch) { request in
            request.isNoWait = true
            change(&request)
        }
        return rig.host.deliveries[count...].map { "\($0.delivery.sequence)/\($0.delivery.count)" }
    }

    /// Answers the delivery with this index among all that were sent.
    @discardableResult
    private func answer(_ answer: JobAnswer, to index: Int = 0) -> AnswerOutcome? {
        defer { rig.run() }
        return rig.dispatcher.answer(answer, to: rig.host.deliveries[index].delivery, rig.host)?
            .outcome
    }

    private var first: JobProgress { rig.dispatcher.progress.job(Sequence(1)) }

    // MARK: The table

    @Test(arguments: JobMachine.State.allCases, JobMachine.Event.allCases)
    func `only a success counts for an earlier delivery, and a stale answer changes nothing`(
        state: JobMachine.State,
        event: JobMachine.Event
    ) {
        let current = JobMachine.step(state, event, isCurrent: true)
        let earlier = JobMachine.step(state, event, isCurrent: false)
        #expect(earlier == (event == .done ? current : (.keep, .stale)))
        #expect(current.outcome != .stale || current.effect == .keep)
        #expect((current.outcome == .canceled) == (state == .canceling && event != .done))
    }

    @Test(
        arguments: [
            JobAnswer.done(result: nil), .failed(delay: nil, error: "boom"),
            .failed(delay: 0, error: ""),
            .release(delay: 0), .release(delay: second), .terminate(error: "no"),
            .extend(lease: 0, progress: nil), .extend(lease: nil, progress: nil),
        ],
        [UInt64(1), 3]
    )
    func `a repeat of an applied answer is applied, also under a new leader`(
        given: JobAnswer,
        attempts: UInt64
    ) throws {
        create(attempts: attempts)
        pull()
        #expect(answer(given) == .applied)
        let before = (first.phase, first.attempts, first.releases)
        try rig.flush()
        try rig.failOver()
        #expect(answer(given) == .applied)
        #expect((first.phase, first.attempts, first.releases) == before)
    }

    // MARK: Attempts

    @Test(arguments: [false, true])
    func `a job that is handed back never dies`(hasKeys: Bool) {
        create(attempts: 1, hasKeys: hasKeys)
        rig.delete(2..<4)
        for count in 1...5 {
            #expect(pull() == ["1/\(count)"])
            #expect(answer(.release(delay: 0), to: count - 1) == .applied)
        }
        #expect((first.attempts, first.releases) == (0, 5))
        pull()
        answer(.failed(delay: nil, error: ""), to: 5)
        #expect(first.phase == .dead)
    }

    @Test func `a delay of zero means now, and no delay means the policy`() {
        create()
        pull(2)
        answer(.failed(delay: nil, error: ""), to: 0)
        answer(.failed(delay: 0, error: ""), to: 1)
        #expect(pull(3) == ["2/2", "3/1"])
    }

    @Test func `a policy without a delay retries at once`() {
        create(retry: "0s")
        pull()
        answer(.failed(delay: nil, error: ""))
        #expect(pull() == ["1/2"])
    }

    @Test func `a failure or a release after the lease changes nothing, but a length revives it`() {
        create()
        pull()
        rig.wait(milliseconds: 31_000)
        #expect(answer(.failed(delay: 0, error: "late")) == .stale)
        #expect(answer(.release(delay: 0)) == .stale)
        #expect(answer(.extend(lease: nil, progress: nil)) == .stale)
        #expect(answer(.extend(lease: 100 * Self.second, progress: nil)) == .applied)
        rig.wait(milliseconds: 99_000)
        #expect((first.phase, first.attempts) == (.running, 1))
    }

    @Test func `a revived job needs a free place of its key for its next delivery`() {
        rig.host.isJobQueue = true
        rig.create { settings in
            settings.metadata[RetryDelays.metadataKey] = "10s"
            settings.metadata[KeySource.metadataKey] = "subject"
            settings.metadata[Scheduling.keyInFlightKey] = "2"
        }
        rig.publish("a", "a", "a")
        #expect(pull(2) == ["1/1", "2/1"])
        answer(.extend(lease: 0, progress: nil))
        #expect(pull() == ["3/1"])
        #expect(answer(.extend(lease: 100 * Self.second, progress: nil)) == .applied)
        #expect(answer(.release(delay: 0)) == .applied)
        #expect(pull() == [])
        answer(.done(result: nil), to: 1)
        #expect(pull() == ["1/2"])
    }

    @Test func `a success is stale after a deletion, also under a new leader`() throws {
        create()
        pull(2)
        rig.delete(1..<2)
        answer(.done(result: nil), to: 1)
        try rig.flush()
        try rig.failOver()
        #expect(answer(.done(result: nil), to: 0) == nil)
        #expect(answer(.done(result: nil), to: 1) == .applied)
    }

    // MARK: Leases

    @Test(arguments: [false, true])
    func `neither a new leader nor an edit cuts a chosen lease`(isSent: Bool) throws {
        create()
        rig.commitsAtOnce = isSent
        pull { $0.lease = 3_600 * Self.second }
        try rig.flush()
        try rig.failOver()
        var settings = rig.dispatcher.configuration
        settings.ackWait = Self.second
        rig.dispatcher.update(settings, rig.host)
        rig.wait(milliseconds: 3_599_000)
        #expect(first.phase == .running)
        rig.wait(milliseconds: 2_000)
        #expect(first.phase == .retrying)
    }

    @Test func `a lease of zero ends at once`() {
        create()
        #expect(pull { $0.lease = 0 } == ["1/1"])
        rig.wait(milliseconds: 5)
        #expect((first.phase, first.attempts) == (.retrying, 1))
    }

    @Test func `another consumer refuses a lease`() {
        rig.create()
        pull { $0.lease = 0 }
        #expect(rig.host.statuses.count == 1 && rig.host.statuses != [.noMessages])
    }

    // MARK: Pulls

    @Test func `a pull gets its jobs and then its status, however slow the commit is`() throws {
        create()
        rig.commitsAtOnce = false
        pull(5) { $0.expiry = Self.second }
        rig.wait(milliseconds: 10_000)
        #expect(rig.host.deliveries.isEmpty && rig.host.statuses.isEmpty)
        try rig.commit()
        #expect(rig.run().count == 3)
        #expect(rig.host.statuses == [.noMessages])
    }

    @Test(arguments: [false, true], [Reach.none, .congested])
    func `a job goes to another worker if its own cannot take it`(
        hasKeys: Bool,
        reach: Reach
    ) throws {
        create(hasKeys: hasKeys)
        rig.commitsAtOnce = false
        rig.pull(3, to: "gone")
        rig.host.reaches["gone"] = reach
        try rig.commit()
        rig.run()
        rig.commitsAtOnce = true
        rig.wait(milliseconds: 50)
        #expect(pull(3) == ["1/1", "2/1", "3/1"])
    }

    @Test func `no job is sent before the log knows that an earlier one was not`() throws {
        create()
        rig.commitsAtOnce = false
        for inbox in ["gone", "inbox"] { rig.pull(1, to: inbox) }
        rig.host.reaches["gone"] = Reach.none
        try rig.commit()
        #expect(rig.run().isEmpty)
        try rig.commit()
        #expect(rig.log["C"]?.progress.job(Sequence(1)).phase == .waiting)
        #expect(rig.run().count == 1)
    }

    @Test func `a pull whose reserved job is deleted gets another`() throws {
        create()
        rig.commitsAtOnce = false
        pull()
        rig.delete(1..<2)
        try rig.commit()
        rig.commitsAtOnce = true
        #expect(rig.run() == ["s2/c1/d1/p1"])
    }

    @Test(arguments: [false, true], [false, true])
    func `a repeated pull gets its untouched jobs again`(hasKeys: Bool, failsOver: Bool) throws {
        create(hasKeys: hasKeys)
        #expect(pull(2) { $0.id = "p" } == ["1/1", "2/1"])
        answer(.extend(lease: nil, progress: nil), to: 1)
        rig.wait(milliseconds: 20_000)
        try rig.flush()
        if failsOver { try rig.failOver() }
        #expect(pull(2) { $0.id = "p" } == ["1/1"])
        #expect(pull(2) { ($0.id, $0.origin.user) = ("p", 9) } == ["3/1"])
        rig.wait(milliseconds: 29_000)
        #expect((first.phase, first.attempts) == (.running, 1))
    }

    @Test func `a pull is repeated only for five minutes`() {
        create()
        pull { ($0.id, $0.lease) = ("p", 3_600 * Self.second) }
        rig.wait(milliseconds: 301_000)
        #expect(pull { $0.id = "p" } == ["2/1"])
    }

    @Test func `a repeated pull replaces one that still waits`() {
        create()
        pull(3)
        for inbox in ["old", "new"] { rig.pull(5, to: inbox) { $0.id = "p" } }
        rig.publish("d", "e")
        rig.run()
        #expect(rig.host.deliveries.dropFirst(3).map(\.inbox) == ["new", "new"])
    }

    @Test func `a pull cannot take the running jobs of others by resuming`() {
        create()
        pull(2)
        #expect(pull(3) { $0.resumeAfter = .zero } == [])
        #expect(pull(3) == ["3/1"])
    }

    @Test func `the repeats of a pull before a commit take bounded memory`() {
        create()
        pull(3) { $0.id = "p" }
        var request = PullRequest()
        request.batch = 3
        request.id = "p"
        for _ in 0..<10_000 {
            rig.dispatcher.pull(request, inbox: [0x61], horizon: Sequence(4), rig.host)
        }
        #expect(rig.dispatcher.reservations.count <= 2 * Reservations.countMax + 3)
    }

    // MARK: Channels

    @Test func `a new leader releases the jobs that a node has not received`() throws {
        create(attempts: 1)
        pull(3) { $0.origin.channel = Self.channel }
        try rig.flush()
        try rig.failOver()
        var report = ChannelReport(Self.channel)
        for index in [0, 2] { #expect(report.add(rig.host.positions[index]) == true) }
        let jobs = try UndeliveredJobs.allBut(report).encoded.withUnsafeBytes {
            try UndeliveredJobs(encoded: $0)
        }
        for _ in 0..<2 { rig.dispatcher.takeBack(jobs, rig.host) }
        #expect(pull(3) == ["2/2"])
        #expect(rig.dispatcher.progress.job(Sequence(2)).attempts == 1)
    }

    @Test(arguments: [0, 1], [false, true])
    func `no node returns a job that two copies of a pull have had`(
        copy: Int,
        failsOver: Bool
    ) throws {
        create()
        for _ in 0..<2 { pull { ($0.id, $0.origin.channel) = ("p", Self.channel) } }
        try rig.flush()
        if failsOver { try rig.failOver() }
        rig.dispatcher.takeBack(.one(Sequence(1), rig.host.positions[copy]), rig.host)
        rig.dispatcher.takeBack(.allBut(ChannelReport(Self.channel)), rig.host)
        #expect((first.phase, first.attempts, first.releases) == (.running, 1, 0))
    }

    @Test(arguments: [false, true], [false, true])
    func `a late copy without a client leaves a lease as it is`(
        hasKeys: Bool,
        failsOver: Bool
    ) throws {
        create(hasKeys: hasKeys)
        pull { $0.id = "p" }
        rig.wait(milliseconds: 10_000)
        rig.commitsAtOnce = false
        rig.pull(1, to: "gone") { $0.id = "p" }
        rig.host.reaches["gone"] = Reach.none
        try rig.commit()
        rig.run()
        rig.commitsAtOnce = true
        try rig.flush()
        if failsOver { try rig.failOver() }
        #expect(pull(3) == ["2/1", "3/1"])
        rig.wait(milliseconds: 19_000)
        #expect((first.phase, first.attempts, first.releases) == (.running, 1, 0))
        rig.wait(milliseconds: 2_000)
        #expect(first.phase == .retrying)
    }

    @Test func `a job that is canceled during a repeated pull keeps its lease`() throws {
        create()
        pull { $0.id = "p" }
        rig.commitsAtOnce = false
        pull { $0.id = "p" }
        rig.dispatcher.cancel(running: Sequence(1), at: rig.host.now)
        try rig.commit()
        rig.wait(milliseconds: 1_000)
        #expect(first.phase == .canceling)
    }

    @Test func `deliveries that arrive in any order leave no gap`() {
        var report = ChannelReport(Self.channel)
        for (previous, number): (UInt64, UInt64) in [(14, 20), (9, 10), (11, 14), (10, 11)] {
            #expect(
                report.add(ChannelPosition(Self.channel, previous: previous, number: number))
                    == true
            )
        }
        #expect(report.ranges == [10...20])
    }
}
