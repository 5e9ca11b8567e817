import Testing
import WiberBase
import WiberConsumer
import WiberJetStream

@testable import WiberSim

@Suite("The checks of job queues")
struct JobCheckTests {
    private let world = World(Settings(seed: 1, nodes: 1))
    private let checker = JobChecker(.ordered)
    private let job: WiberSim.JobRecord

    init() {
        job = checker.add(tenant: "a", id: "j1", world)
        checker.stored(job, as: .waiting, at: 1, world)
        pass(milliseconds: 1)
    }

    private var failedCheck: String? { world.checker.violation?.check }
    private var replies: JobReplyChecker { JobReplyChecker(start: world.now) }

    private func pass(milliseconds: UInt64) {
        world.run(until: world.now + milliseconds * 1_000_000)
    }

    private func commit(
        _ phase: JobPhase,
        releases: UInt64 = 0,
        of other: WiberSim.JobRecord? = nil
    ) {
        let count = phase == .dying ? job.delivery?.count ?? 0 : phase.attempts + releases
        let logged = LoggedJob(phase: phase, deliveries: count, releases: releases)
        checker.attempts.advance(other ?? job, to: logged, among: checker.jobs, world)
    }

    /// Commits the first attempt, and lets it reach a worker.
    @discardableResult
    private func start(lease: UInt64? = nil) throws -> DeliveryRecord {
        commit(.running(attempt: 1))
        let delivery = try #require(job.delivery)
        var request = PullRequest()
        request.lease = lease
        arrive(delivery, for: JobPull(request, on: nil))
        return delivery
    }

    private func arrive(_ delivery: DeliveryRecord, for pull: JobPull) {
        pull.sendCount += 1
        let message = NATSSession.Message(subject: "", headers: "", payload: [])
        checker.attempts.deliveries.arrived(
            delivery,
            as: message,
            for: pull,
            sentAt: world.now,
            world
        )
    }

    private func end(by request: WiberSim.JobRecord.Request) {
        job.willSend(request, world)
        if request == .ack, let delivery = try? start() {
            _ = AnswerChecker(willSend: .done(result: nil), for: delivery, world)
        }
        checker.removed(1, world)
        pass(milliseconds: 1)
    }

    private func status(_ state: JobState) -> JobStatus {
        var status = JobStatus()
        status.id = job.id
        status.state = state
        return status
    }

    @Test func `a job that vanishes is reported with its history`() {
        checker.removed(1, world)
        #expect(failedCheck == JobChecker.check)
        #expect(world.checker.violation?.text.hasSuffix("1001 ms is ended at sequence 1") == true)
    }

    @Test(arguments: [false, true])
    func `only a dead job may share its ID with an unfinished one`(isDead: Bool) {
        if isDead { die() }
        let second = checker.add(tenant: job.tenant, id: job.id, world)
        checker.stored(second, as: .waiting, at: 3, world)
        UniqueJobChecker.stored(second, among: checker.jobs, world)
        #expect(failedCheck == (isDead ? nil : UniqueJobChecker.check))
    }

    @Test func `a duplicate of a job that had ended is reported`() {
        end(by: .ack)
        let second = checker.add(tenant: job.tenant, id: job.id, world)
        UniqueJobChecker.suppressed(second, among: checker.jobs, since: world.now, world)
        #expect(failedCheck == UniqueJobChecker.check)
    }

    private func die() {
        commit(.running(attempt: PlannedQueue.attemptsMax))
        pass(milliseconds: 1_000)
        commit(.dying)
        checker.stored(job, as: .dead, at: 2, world)
        checker.removed(1, world)
    }

    @Test(arguments: [false, true])
    func `a move keeps a job, and only a retry brings a dead one back`(isRetried: Bool) {
        die()
        #expect(failedCheck == nil)
        if isRetried { job.willSend(.retry, world) }
        checker.stored(job, as: .waiting, at: 3, world)
        #expect(failedCheck == (isRetried ? nil : JobChecker.check))
    }

    @Test func `a retry does not bring back a job whose dead form is deleted`() {
        die()
        job.willSend(.retry, world)
        job.willSend(.cancel, world)
        checker.removed(2, world)
        #expect(failedCheck == nil)
        checker.stored(job, as: .waiting, at: 3, world)
        #expect(failedCheck == JobChecker.check)
    }

    @Test(arguments: [500, 1_000] as [UInt64])
    func `a dead job is deleted only at its age limit`(milliseconds: UInt64) {
        die()
        job.expiresAt = world.now + 1_000_000_000
        pass(milliseconds: milliseconds)
        checker.removed(2, world)
        #expect(failedCheck == (milliseconds < 1_000 ? JobChecker.check : nil))
    }

    @Test func `a retry of all dead jobs must not skip one`() {
        die()
        pass(milliseconds: 1)
        replies.changed(checker.willSend(.retry, for: "a", world), in: .dead, world)
        #expect(failedCheck == JobReplyChecker.cancelCheck)
    }

    @Test func `a status may be as old as its request, and no older`() {
        let earlier = replies
        end(by: .ack)
        earlier.reported(status(.waiting), of: job, world)
        #expect(failedCheck == nil)
        replies.reported(status(.waiting), of: job, world)
        #expect(failedCheck == JobReplyChecker.statusCheck)
    }

    @Test func `a purged job is not unknown`() {
        end(by: .purge)
        replies.reported(status(.unknown), of: job, world)
        #expect(failedCheck == JobReplyChecker.statusCheck)
    }

    @Test func `a purged job is canceled, and not done`() {
        end(by: .purge)
        replies.reported(status(.canceled), of: job, world)
        #expect(failedCheck == nil)
        replies.reported(status(.done), of: job, world)
        #expect(failedCheck == JobReplyChecker.statusCheck)
    }

    @Test func `a job is not canceled before its removal is committed`() {
        job.willSend(.cancel, world)
        replies.canceled(job, status(.canceled), world)
        #expect(failedCheck == JobReplyChecker.statusCheck)
    }

    @Test func `a cancel allows a late delivery, but no new attempt`() throws {
        commit(.running(attempt: 1))
        job.willSend(.cancel, world)
        replies.canceled(job, status(.canceling), world)
        checker.attempts.delivered(try #require(job.delivery), pulledAt: nil, world)
        #expect(failedCheck == nil)
        pass(milliseconds: 2_000)
        commit(.running(attempt: 2))
        #expect(failedCheck == JobReplyChecker.cancelCheck)
    }

    @Test func `a purge must remove the delayed jobs of its key`() {
        checker.stored(checker.add(tenant: "b", id: "j1", world), as: .delayed, at: 2, world)
        replies.stopped(checker.willSend(.purge, for: "b", world), world)
        #expect(failedCheck == JobReplyChecker.cancelCheck)
    }

    @Test(arguments: [400, 600] as [UInt64])
    func `a retry waits for the delay of the policy`(milliseconds: UInt64) throws {
        _ = AnswerChecker(willSend: .failed(delay: nil, error: ""), for: try start(), world)
        pass(milliseconds: milliseconds)
        commit(.running(attempt: 2))
        #expect(failedCheck == (milliseconds < 600 ? AttemptChecker.retryCheck : nil))
    }

    @Test(arguments: [AnswerOutcome.applied, .stale])
    func `a confirmed lease must not end early`(outcome: AnswerOutcome) throws {
        let delivery = try start(lease: 300_000_000)
        pass(milliseconds: 300)
        let report = JobAnswer.extend(lease: 5_000_000_000, progress: nil)
        let replies = AnswerChecker(willSend: report, for: delivery, world)
        commit(.retrying(attempt: 1, due: world.now))
        replies.replied(outcome, world)
        pass(milliseconds: 1_000)
        commit(.running(attempt: 2))
        #expect(failedCheck == (outcome == .applied ? JobLeaseChecker.check : nil))
    }

    @Test func `a late success says nothing about an earlier lease`() throws {
        let delivery = try start()
        pass(milliseconds: 2_000)
        commit(.running(attempt: 2))
        pass(milliseconds: 1_000)
        _ = AnswerChecker(willSend: .failed(delay: nil, error: ""), for: delivery, world)
        let replies = AnswerChecker(willSend: .done(result: nil), for: delivery, world)
        checker.removed(1, world)
        replies.replied(.applied, world)
        checker.attempts.deliveries.check(delivery, world)
        #expect(failedCheck == nil)
    }

    @Test(arguments: [3, 6])
    func `a steady leader ends a lease on time`(seconds: Int) throws {
        try start()
        for _ in 0..<seconds {
            pass(milliseconds: 1_000)
            checker.attempts.deliveries.leases.committed(
                [job],
                of: .ordered,
                at: world.now,
                isNewTerm: false,
                world
            )
        }
        #expect(failedCheck == (seconds > 4 ? JobLeaseChecker.check : nil))
    }

    @Test(arguments: [false, true])
    func `only a repeated pull gets a delivery twice`(isRepeated: Bool) throws {
        let delivery = try start()
        pass(milliseconds: 1)
        let pull = isRepeated ? try #require(delivery.pull) : JobPull(PullRequest(), on: nil)
        arrive(delivery, for: pull)
        #expect(failedCheck == (isRepeated ? nil : JobLeaseChecker.check))
    }

    @Test(arguments: [AnswerOutcome.applied, .stale], [false, true])
    func `a release is applied exactly if the log counts it`(
        outcome: AnswerOutcome,
        isCounted: Bool
    ) throws {
        let delivery = try start()
        let replies = AnswerChecker(willSend: .release(delay: 0), for: delivery, world)
        commit(.retrying(attempt: isCounted ? 0 : 1, due: 0), releases: isCounted ? 1 : 0)
        replies.replied(outcome, world)
        checker.attempts.deliveries.check(delivery, world)
        #expect(failedCheck == (isCounted == (outcome == .applied) ? nil : AnswerChecker.check))
    }

    @Test(arguments: ["a", "b"])
    func `a retrying job holds back only its own ordered key`(tenant: String) {
        let next = checker.add(tenant: tenant, id: "j2", world)
        checker.stored(next, as: .waiting, at: 2, world)
        commit(.running(attempt: 1))
        pass(milliseconds: 1_000)
        commit(.retrying(attempt: 1, due: world.now))
        commit(.running(attempt: 1), of: next)
        #expect(failedCheck == (tenant == "a" ? "key order" : nil))
    }

    @Test(arguments: [false, true])
    func `a resume without a reply may end a later pause`(isAnswered: Bool) {
        let confirmResume = checker.attempts.willSet("a", isPaused: false)
        if isAnswered { confirmResume() }
        checker.attempts.willSet("a", isPaused: true)()
        commit(.running(attempt: 1))
        #expect(failedCheck == (isAnswered ? AttemptChecker.keyCheck : nil))
    }

    @Test(arguments: [JobPhase.waiting, .delayed, .dead, .ended], [false, true])
    func `a run is skipped exactly while an earlier one is unfinished`(
        phase: JobPhase,
        skips: Bool
    ) {
        let runs = (1...2).map {
            WiberSim.JobRecord($0, in: .ordered, tenant: "cron", id: "@tick-\($0)")
        }
        checker.schedule.stored(runs[0], world)
        runs[0].enter(phase, world)
        var info = ScheduleInfo()
        info.skippedRuns = skips ? 1 : 0
        if !skips { checker.schedule.stored(runs[1], world) }
        checker.schedule.logged(info, in: .ordered, world)
        let isUnfinished = phase == .waiting || phase == .delayed
        #expect(failedCheck == (skips == isUnfinished ? nil : ScheduleChecker.check))
    }

    @Test(arguments: [1, 2, 3] as [UInt64])
    func `the runs that are not stored are counted as missed`(missed: UInt64) {
        var info = ScheduleInfo()
        info.nextRun = Timestamp(MachineClock.epoch + 2 * ScheduleChecker.period)
        checker.schedule.reported(info, storedBefore: 0, world)
        pass(milliseconds: 3_000)
        checker.schedule.stored(checker.add(tenant: "cron", id: "@tick-4", world), world)
        info.nextRun = Timestamp(MachineClock.epoch + 5 * ScheduleChecker.period)
        info.missedRuns = missed
        checker.schedule.reported(info, storedBefore: 1, world)
        #expect(failedCheck == (missed == 2 ? nil : ScheduleChecker.check))
    }
}
