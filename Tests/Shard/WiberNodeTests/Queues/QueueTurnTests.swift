import Testing
import WiberBase
import WiberJetStream

@Suite("A queue's weights, waiting pulls and errors")
struct QueueTurnTests {
    private static let pulls = "$JS.API.CONSUMER.MSG.NEXT.mail.workers"

    @Test func `a weight survives a restart`() {
        let first = JobDesk()
        let request = #"{"key":"acme","weight":"3"}"#
        let set = first.ask(KeyStatus.table, "CONSUMER.KEY.LIMIT.mail.workers", request)
        #expect(set?.weight == 3 && set?.hasOwnLimits == true)
        first.add(count: 20, key: "acme")
        first.add(count: 20, key: "initech")

        let desk = first.restarted()
        desk.harness.run(for: .seconds(1))
        desk.work(16)
        let key = desk.ask(KeyStatus.table, "CONSUMER.KEY.INFO.mail.workers", #"{"key":"acme"}"#)
        #expect(key?.weight == 3 && key?.jobs?.waiting == 8)
    }

    @Test func `max_waiting can be edited, and a pull with heartbeats learns of it`() throws {
        let desk = JobDesk()
        #expect(desk.text("CONSUMER.INFO.mail.workers").number(of: "max_waiting") == 10_000)
        let plan = try QueuePlan("mail", ["key": "subject:2", "max_waiting": "2"])
        let update = try #require(plan.updates.last)
        let reply = desk.text(update.subject, String(decoding: update.payload, as: UTF8.self))
        #expect(reply.number(of: "max_waiting") == 2)

        let request = #"{"batch":1,"expires":60000000000,"idle_heartbeat":20000000000}"#
        for _ in 0..<3 { desk.worker.send(desk.worker.request(Self.pulls, request)) }
        desk.harness.run(for: .seconds(1))
        #expect(desk.worker.statuses == ["409 Exceeded MaxWaiting"])
    }

    @Test func `JetStream refuses a max_waiting that a queue cannot honor`() throws {
        let desk = JobDesk()
        let plan = try QueuePlan("mail", ["key": "subject:2", "max_waiting": "54321"])
        let update = try #require(plan.updates.last)
        let body = String(decoding: update.payload, as: UTF8.self).replacing("54321", with: "65537")
        #expect(desk.text(update.subject, body).contains("Invalid max_waiting"))
        #expect(desk.text("CONSUMER.INFO.mail.workers").number(of: "max_waiting") == 10_000)
    }

    @Test(arguments: ["1", "2"])
    func `an error keeps its lines, and cannot add a header`(attempts: String) {
        let desk = JobDesk(["attempts": attempts])
        desk.add("a", in: .running)
        desk.answer(#"-NAK {"reason":"Trace\n\tat C:\\new\r\nNats-Rollup: all"}"#)
        let status = desk.job("INFO", "a")
        #expect(status?.state == (attempts == "1" ? .dead : .retrying))
        #expect(status?.lastError == "Trace\n\tat C:\\new\r\nNats-Rollup: all")
    }

    @Test func `a header has an error on one line`() {
        let value = JobErrorText.headerValue(of: "a\r\n\\n\u{0}é")
        #expect(value == Array(#"a\r\n\\n é"#.utf8))
        #expect(JobErrorText.error(inHeader: #"\x\"#) == #"\x\"#)
    }

    @Test(arguments: [
        "Traceback (most recent call last):\n  File a\nBoom: x\n", "Boom: x\r\n\tat a\r\n\tat b",
        "Wrapper\n\tat a\n\nBoom: x\n\t... 3 more", "Boom: x",
    ])
    func `a list shows the line that names the exception`(error: String) {
        #expect(JobErrorText.summary(of: error) == "Boom: x")
    }
}
