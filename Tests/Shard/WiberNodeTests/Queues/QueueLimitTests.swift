import TestDisk
import Testing
import WiberAuth
import WiberBase
import WiberJetStream
import WiberShardContext

@testable import WiberNode

@Suite("A queue at the limits of its disk, its quota and its account")
struct QueueLimitTests {
    /// Leaves half of the reserve free, so that publishes are refused.
    private func fillDisk(_ desk: JobDesk) {
        desk.harness.handle(0, .diskSpace(free: 128 << 20, of: 100 << 30))
        #expect(desk.publish("x").contains("error"))
    }

    @Test func `delayed jobs become due on a disk that they have filled`() {
        let desk = JobDesk()
        desk.addSchedule(cron: "@every 2s")
        desk.add("a", key: "other", delay: "5s")
        fillDisk(desk)
        desk.harness.run(for: .seconds(6))
        #expect(desk.state("a", key: "other") == .waiting)
        #expect(desk.counts == [.waiting: 1])
    }

    @Test func `finished jobs give the reserve back, although most jobs are still delayed`() {
        let desk = JobDesk()
        let payload = String(repeating: "x", count: 1_000)
        desk.add(count: 60, payload: payload, "Wiber-Delay: 1h")
        desk.add(count: 20, payload: payload, "Wiber-Delay: 5s")
        desk.add(count: 60, payload: payload, "Wiber-Delay: 1h")
        func size() -> Int {
            let disk = desk.harness.machines[0].disk
            return disk.paths.filter { $0.contains("-mail/") }.reduce(0) {
                $0 + disk.bytes($1).count
            }
        }
        fillDisk(desk)
        desk.harness.run(for: .seconds(4))
        let before = size()
        desk.harness.run(for: .seconds(2))
        desk.work(20)
        desk.harness.run(for: .seconds(60))
        #expect(desk.counts == [.delayed: 120])
        #expect(size() < before + 10_000, "\(before)")
    }

    @Test func `a job that dies on a full disk does not block its key`() {
        let desk = JobDesk(["ordered": "true"])
        desk.add("a", in: .running)
        desk.add("b")
        fillDisk(desk)
        desk.answer("+TERM boom")
        #expect(desk.pull())
        #expect(desk.state("a") == .dead && desk.state("b") == .running)
    }

    @Test func `jobs keep their form once the reserve is nearly used up`() {
        let desk = JobDesk()
        desk.add("a", delay: "2s")
        desk.harness.handle(0, .diskSpace(free: 32 << 20, of: 100 << 30))
        desk.harness.run(for: .seconds(3))
        #expect(desk.state("a") == .delayed)
    }

    @Test func `expired jobs take no more than one further quota`() {
        let desk = JobDesk(["quota_messages": "3"])
        let replies = (0..<6).map { _ in
            defer { desk.harness.run(for: .seconds(1)) }
            return desk.publish("x", "Wiber-Expires: 1ms")
        }
        #expect(desk.counts == [.dead: 3])
        #expect(replies.last?.contains("dead jobs have the size of its quota") == true)
        desk.add("without-deadline")
    }

    private func limitedDesk() -> JobDesk {
        let desk = JobDesk()
        var global = Account(.global, hasJetStream: true)
        global.limits.bytesPerSecond = 10_000
        var policy = AccessPolicy(users: nil)
        policy.accounts = AccountTable([global])
        desk.harness.handle(0, .accessReloaded(policy))
        return desk
    }

    @Test func `an account's rate limits the bytes that reschedules write`() {
        let desk = limitedDesk()
        _ = desk.publish(String(repeating: "x", count: 9_000), "Nats-Msg-Id: a")
        func isRefused() -> Bool {
            desk.text("JOB.RESCHEDULE.mail.acme", #"{"id":"a","delay":"1h"}"#)
                .contains("max_bytes_per_second")
        }
        #expect((0..<5).map { _ in isRefused() } == [false, false, false, true, true])
        desk.harness.run(for: .seconds(2))
        desk.addSchedule(cron: "@every 1s")
        for _ in 0..<100 {
            _ = isRefused()
            desk.harness.run(for: .milliseconds(50))
        }
        #expect(desk.counts[.waiting] ?? 0 >= 4)
    }

    @Test func `an account's rate limits the bytes that schedules write`() throws {
        let desk = limitedDesk()
        let payload = String(repeating: "x", count: 9_000)
        for number in 0..<5 {
            let settings = #"{"cron":"@every 1s","subject":"mail.acme.a","payload":"\#(payload)"}"#
            while desk.text("SCHEDULE.CREATE.mail.s\(number)", settings).contains("max_bytes_per") {
                desk.harness.run(for: .milliseconds(100))
            }
        }
        func end() -> UInt64 { desk.text("STREAM.INFO.mail").number(of: "last_seq") ?? 0 }
        let start = end()
        desk.harness.run(for: .seconds(20))
        #expect((15...30).contains(end() - start))
        desk.harness.run(for: .seconds(40))
        let page = desk.ask(SchedulePage.table, "SCHEDULE.LIST.mail")
        #expect(page?.schedules.map { $0.missedRuns > 0 } == Array(repeating: true, count: 5))
    }

    @Test func `a queue says when its oldest job keeps failing`() {
        let desk = JobDesk(["retry": "0s", "attempts": "none"])
        desk.add("a")
        for attempt in 1...10 {
            #expect(desk.pull())
            let info = desk.ask(QueueInfo.table, "QUEUE.INFO.mail")
            #expect(info?.failingAttempts == (attempt == 10 ? 10 : nil))
            desk.answer("-NAK")
        }
    }
}
