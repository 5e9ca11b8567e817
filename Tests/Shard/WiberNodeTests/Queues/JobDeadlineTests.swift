import Testing
import WiberBase
import WiberJetStream
import WiberShardContext

@Suite("The deadlines of jobs")
struct JobDeadlineTests {
    /// The two ways in which a job gets a deadline of 4 seconds.
    enum Source: CaseIterable {
        case setting, header

        var settings: [String: String] { self == .setting ? ["expire_after": "4s"] : [:] }
        var header: String { self == .header ? "Wiber-Expires: 4s" : "Kind: plain" }
    }

    private func add(_ id: String, _ header: String, _ other: String = "A: b", to desk: JobDesk) {
        let reply = desk.publish("x", "Nats-Msg-Id: \(id)", header, other)
        #expect((reply.number(of: "seq") ?? 0) > 0, "\(reply)")
    }

    private func expectExpired(_ id: String, error: String = "expired", _ desk: JobDesk) {
        let job = desk.job("INFO", id)
        #expect(job?.state == .dead)
        #expect(job?.lastError == error)
    }

    private func setExpiry(_ text: String, _ desk: JobDesk) throws {
        let settings = [
            "key": "subject:2", "retry": "1h..2h", "replicas": "1", "expire_after": text,
        ]
        let request = try QueuePlan("mail", settings).updates[0]
        #expect(desk.harness.response(to: request).contains(#"expire_after":"\#(text)""#))
    }

    // MARK: Jobs that are not running

    @Test(arguments: Source.allCases, ["none", "subject:2"])
    func `a waiting job dies at its deadline without any worker`(source: Source, key: String) {
        let desk = JobDesk(nodes: 3, source.settings.merging(["key": key]) { $1 })
        add("a", source.header, to: desk)
        desk.harness.run(for: .milliseconds(3_500))
        #expect(desk.counts == [.waiting: 1])
        desk.harness.run(for: .seconds(1))
        #expect(desk.counts == [.dead: 1])
        #expect(!desk.pull())
    }

    @Test(arguments: Source.allCases)
    func `the job of a paused key dies, and the other keys go on`(source: Source) {
        let desk = JobDesk(source.settings)
        #expect(!desk.text("CONSUMER.KEY.PAUSE.mail.workers", #"{"key":"acme"}"#).contains("error"))
        add("a", source.header, to: desk)
        #expect(!desk.pull())
        desk.harness.run(for: .seconds(3))
        expectExpired("a", desk)
        #expect(desk.job("INFO", "a")?.attempts == 0)
        desk.add("b", key: "other")
        #expect(desk.pull())
    }

    @Test(arguments: Source.allCases)
    func `a retrying job and a released one die in a paused queue`(source: Source) {
        let desk = JobDesk(source.settings)
        let answers = [#"-NAK {"reason":"boom"}"#, #"-NAK {"release":true,"delay":900000000000}"#]
        for (id, answer) in zip(["failed", "released"], answers) {
            add(id, source.header, to: desk)
            #expect(desk.pull())
            desk.answer(answer)
        }
        let pause = #"{"pause_until":"2200-01-01T00:00:00Z"}"#
        #expect(desk.text("CONSUMER.PAUSE.mail.workers", pause).contains(#""paused":true"#))
        #expect(desk.counts == [.retrying: 2])
        desk.harness.run(for: .seconds(4))
        expectExpired("failed", error: "expired: boom", desk)
        expectExpired("released", desk)
        #expect(desk.counts == [.dead: 2])
    }

    @Test func `a delayed job dies at its own deadline`() {
        let desk = JobDesk()
        add("a", "Wiber-Expires: 2s", "Wiber-Delay: 1h", to: desk)
        #expect(desk.state("a") == .delayed)
        desk.harness.run(for: .milliseconds(2_500))
        expectExpired("a", desk)
    }

    @Test(arguments: ["none", "subject:2"])
    func `a job that is published after its deadline never starts`(key: String) {
        let desk = JobDesk(nodes: 3, ["key": key])
        let request = #"{"batch":1,"expires":30000000000}"#
        desk.worker.send(desk.worker.request("$JS.API.CONSUMER.MSG.NEXT.mail.workers", request))
        desk.harness.run(for: .milliseconds(100))
        desk.add(count: 600, "Wiber-Expires: 2020-01-01T00:00:00Z")
        desk.harness.run(for: .seconds(2))
        #expect(desk.counts == [.dead: 600])
        #expect(desk.worker.ackSubjects.isEmpty)
        desk.add("fresh")
        #expect(desk.worker.waitForMessages(1))
    }

    // MARK: Running jobs

    @Test(arguments: Source.allCases)
    func `a running job can succeed after its deadline`(source: Source) {
        let desk = JobDesk(source.settings)
        add("a", source.header, to: desk)
        #expect(desk.pull())
        desk.harness.run(for: .seconds(6))
        #expect(desk.state("a") == .running)
        desk.answer("+ACK")
        #expect(desk.state("a") == .done)
    }

    @Test(arguments: Source.allCases, [#"-NAK {"delay":0}"#, #"-NAK {"release":true}"#, "-NAK"])
    func `a job that fails or is released after its deadline dies`(source: Source, answer: String) {
        let desk = JobDesk(nodes: 3, source.settings.merging(["attempts": "1"]) { $1 })
        add("a", source.header, to: desk)
        #expect(desk.pull())
        desk.harness.run(for: .seconds(5))
        desk.lead(on: 1)
        desk.harness.run(for: .seconds(1))
        desk.answer(answer)
        expectExpired("a", error: answer.contains("release") ? "expired" : "expired: nak", desk)
        #expect(!desk.pull())
    }

    @Test(arguments: ["2s", "6s"])
    func `a late success counts for a job that has timed out and expired`(ackWait: String) {
        let desk = JobDesk(["expire_after": "4s", "ack_wait": ackWait])
        desk.add("a", in: .running)
        desk.harness.run(for: .seconds(7))
        expectExpired("a", error: "expired: timeout", desk)
        desk.answer("+ACK")
        #expect(desk.state("a") == .done)
    }

    // MARK: The start of expire_after

    @Test func `the setting counts from the time at which a delayed job is due`() {
        let desk = JobDesk(["expire_after": "2s"])
        desk.add("a", delay: "5s")
        desk.harness.run(for: .milliseconds(6_500))
        #expect(desk.state("a") == .waiting)
        desk.harness.run(for: .seconds(1))
        expectExpired("a", desk)
    }

    @Test(arguments: ["1s", "1h"])
    func `rescheduling a waiting job keeps its deadline`(delay: String) {
        let desk = JobDesk(["expire_after": "4s"])
        desk.add("a")
        desk.harness.run(for: .seconds(2))
        _ = desk.text("JOB.RESCHEDULE.mail.acme", #"{"id":"a","delay":"\#(delay)"}"#)
        #expect(desk.state("a") == .delayed)
        desk.harness.run(for: .milliseconds(2_500))
        expectExpired("a", desk)
    }

    @Test func `an outage does not move the deadline of a delayed job`() {
        let old = JobDesk(["expire_after": "10s"])
        old.add("a", delay: "2s")
        old.harness.cutPower(0)
        old.harness.run(for: .seconds(15))
        old.harness.start(0)
        #expect(old.harness.becomesReady(0))
        let desk = JobDesk(old.harness)
        #expect(!desk.pull())
        expectExpired("a", desk)
    }

    @Test func `sending a dead job back starts the setting again, and drops the header`() {
        let desk = JobDesk(["expire_after": "4s"])
        add("a", "Wiber-Expires: 1s", to: desk)
        desk.harness.run(for: .seconds(5))
        #expect(desk.job("RETRY", "a")?.state == .waiting)
        desk.harness.run(for: .seconds(2))
        #expect(desk.pull())
        #expect(!desk.worker.client.replies.contains { $0.hasPrefix("Wiber-Expires") })
        desk.answer("-NAK")
        #expect(desk.state("a") == .retrying)
        desk.harness.run(for: .seconds(2))
        expectExpired("a", error: "expired: nak", desk)
    }

    @Test func `an edit applies to the stored jobs`() throws {
        let desk = JobDesk()
        desk.add("running", in: .running)
        desk.add("old")
        desk.harness.run(for: .seconds(5))
        desk.add("new")
        try setExpiry("4s", desk)
        desk.harness.run(for: .milliseconds(500))
        #expect(desk.counts == [.running: 1, .waiting: 1, .dead: 1])
        try setExpiry("none", desk)
        desk.answer("-NAK")
        desk.harness.run(for: .seconds(5))
        #expect(desk.counts == [.retrying: 1, .waiting: 1, .dead: 1])
    }

    // MARK: The header, and many jobs

    @Test func `a worker gets the deadline as a time`() {
        let desk = JobDesk()
        add("a", "Wiber-Expires: 1h", to: desk)
        #expect(desk.pull())
        let lines = desk.worker.client.replies.filter { $0.hasPrefix("Wiber-Expires") }
        #expect(lines.map { Timestamp(clampingRFC3339: String($0.dropFirst(15))) != nil } == [true])
    }

    @Test(arguments: ["Wiber-Expires: soon", "Wiber-Expires:", "Wiber-Expires-From: 1s"])
    func `an invalid header is refused`(header: String) {
        let desk = JobDesk()
        let reply = desk.publish("x", header)
        #expect(reply.contains("Invalid job") && reply.contains("Wiber-Expires"), "\(reply)")
        #expect(desk.counts == [:])
    }

    @Test(arguments: [1 << 20, 256 << 20])
    func `deadlines in any order survive a restart, also with little memory`(memory: Int) {
        var desk = JobDesk(options: { $0.memory.consumers = memory })
        for _ in 0..<3 {
            desk.add(count: 9_000, "Wiber-Expires: 1h")
            desk.add(count: 1_500, "Wiber-Expires: 60s")
            desk.add(count: 100)
        }
        desk = desk.restarted()
        #expect(desk.counts == [.waiting: 31_800])
        desk.harness.run(for: .seconds(65))
        #expect(desk.counts == [.waiting: 27_300, .dead: 4_500])
    }
}
