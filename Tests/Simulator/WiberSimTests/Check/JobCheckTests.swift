import Testing
import WiberBase
import WiberConsumer
import WiberJetStream

@testable import WiberSim

@Suite("The checks of job queues")
struct JobCheckTests {
    private let world = World(Settings(seed: 1, nodes: 1))
    private let checker = JobChecker(.ordered)
    private let job: JobRecord
    private let delivery = Delivery(
        count: 1,
        sequence: Sequence(1),
        consumerSequence: 1,
        time: .zero,
        pending: 0
    )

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

    private func commit(_ phase: JobPhase, of other: JobRecord? = nil) {
        checker.attempts.advance(other ?? job, to: phase, among: checker.jobs, world)
    }

    private func end(by request: JobRecord.Request) {
        job.willSend(request, world)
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

    private func die() {
        commit(.running(attempt: PlannedQueue.attemptsMax))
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

    @Test func `a purged job is unknown, and not done`() {
        end(by: .purge)
        replies.reported(status(.unknown), of: job, world)
        #expect(failedCheck == nil)
        replies.reported(status(.done), of: job, world)
        #expect(failedCheck == JobReplyChecker.statusCheck)
    }

    @Test func `a job is not canceled before its removal is committed`() {
        job.willSend(.cancel, world)
        replies.canceled(job, status(.canceled), world)
        #expect(failedCheck == JobReplyChecker.statusCheck)
    }

    @Test func `a cancel allows a late delivery, but no new attempt`() {
        commit(.running(attempt: 1))
        job.willSend(.cancel, world)
        replies.canceled(job, status(.canceling), world)
        #expect(checker.attempts.delivered(delivery, pulledAt: nil, world) === job)
        #expect(failedCheck == nil)
        commit(.running(attempt: 2))
        #expect(failedCheck == JobReplyChecker.cancelCheck)
    }

    @Test func `a purge must remove the delayed jobs of its key`() {
        checker.stored(checker.add(tenant: "b", id: "j1", world), as: .delayed, at: 2, world)
        replies.stopped(checker.willSend(.purge, for: "b", world), world)
        #expect(failedCheck == JobReplyChecker.cancelCheck)
    }

    @Test(arguments: [400, 600] as [UInt64])
    func `a retry waits for the delay of the policy`(milliseconds: UInt64) {
        commit(.running(attempt: 1))
        checker.attempts.willFail(delivery, delay: nil, world)
        pass(milliseconds: milliseconds)
        commit(.running(attempt: 2))
        #expect(failedCheck == (milliseconds < 600 ? AttemptChecker.retryCheck : nil))
    }

    @Test(arguments: ["a", "b"])
    func `a retrying job holds back only its own ordered key`(tenant: String) {
        let next = checker.add(tenant: tenant, id: "j2", world)
        checker.stored(next, as: .waiting, at: 2, world)
        commit(.running(attempt: 1))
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
