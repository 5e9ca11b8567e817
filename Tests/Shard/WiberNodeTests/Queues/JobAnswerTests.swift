import Testing
import WiberBase
import WiberJetStream

@Suite("Answers to jobs, and jobs that miss their worker")
struct JobAnswerTests {
    private static let next = "$JS.API.CONSUMER.MSG.NEXT.mail.workers"
    private static let applied = #"{"outcome":"applied"}"#
    private static let stale = #"{"outcome":"stale"}"#

    /// Answers the delivery with an index, and returns the reply.
    private func answer(_ text: String, to index: Int = 0, _ desk: JobDesk) -> String {
        let client = Worker(desk.harness, on: desk.harness.machines.count - 1)
        client.send(client.request(desk.worker.ackSubjects[index], text))
        #expect(desk.harness.run { !client.client.messages.isEmpty })
        return client.client.replies.last ?? ""
    }

    @Test(arguments: [false, true])
    func `a late success finishes a job that has died of a timeout`(restarts: Bool) {
        let desk = JobDesk(nodes: 3, ["attempts": "1", "ack_wait": "1s", "dedup_window": "20s"])
        desk.add("a", in: .running)
        desk.harness.run(for: .seconds(30))
        #expect(desk.state("a") == .dead)
        let later = restarts ? desk.restarted() : desk
        #expect(answer("-NAK", desk) == Self.stale)
        for _ in 0..<2 { #expect(answer("+ACK", desk) == Self.applied) }
        #expect(later.state("a") == .done)
        #expect(later.counts == [:])
    }

    @Test(arguments: ["-NAK", "+TERM no"])
    func `a job that its worker has given up stays dead`(verdict: String) {
        let desk = JobDesk(nodes: 3, ["attempts": "1"])
        desk.add("a", in: .running)
        for _ in 0..<2 {
            #expect(answer(verdict, desk) == Self.applied)
            desk.harness.run(for: .seconds(1))
        }
        #expect(answer("+ACK", desk) == Self.stale)
        #expect(desk.state("a") == .dead)
    }

    @Test func `a receipt does not act on a job that was sent back or canceled`() {
        let desk = JobDesk(nodes: 3, ["attempts": "1", "ack_wait": "1s"])
        desk.add("a", in: .running)
        desk.harness.run(for: .seconds(2))
        #expect(desk.job("RETRY", "a")?.state == .waiting)
        #expect(answer("+ACK", desk) == Self.stale)
        #expect(desk.pull())
        #expect(desk.job("CANCEL", "a")?.state == .canceling)
        #expect(answer("+WPI", to: 1, desk) == #"{"outcome":"canceled"}"#)
        desk.harness.run(for: .seconds(2))
        desk.lead(on: 1)
        #expect(answer("+ACK", to: 1, desk) == Self.stale)
        #expect(desk.state("a") == .canceled)
    }

    @Test func `an unreadable answer gets an error, and the job keeps running`() {
        let desk = JobDesk()
        desk.add("a", in: .running)
        #expect(answer("+ACK done", desk).number(of: "code") == 400)
        #expect(desk.state("a") == .running)
    }

    @Test func `a delivery after a release names its attempt`() {
        let desk = JobDesk(["attempts": "1"])
        desk.add("a", in: .running)
        #expect(answer(#"-NAK {"release":true}"#, desk) == Self.applied)
        #expect(desk.pull())
        #expect(desk.worker.client.replies.contains("Wiber-Attempt: 1"))
    }

    @Test(arguments: Array(stride(from: 0, to: 48, by: 3)))
    func `a job that a failed leader has not sent keeps its attempt`(steps: Int) {
        let desk = JobDesk(nodes: 3, ["attempts": "1", "ack_wait": "30m"])
        desk.add(count: 5)
        desk.worker.send(desk.worker.request(Self.next, #"{"batch":5,"no_wait":true}"#))
        var left = steps
        _ = desk.harness.run {
            left -= 1
            return left < 0
        }
        desk.harness.cutPower(0)
        desk.harness.run(for: .seconds(8))
        desk.worker.send(desk.worker.request(Self.next, #"{"batch":5,"no_wait":true}"#))
        desk.harness.run(for: .seconds(1))
        #expect(desk.worker.sequences.sorted() == [1, 2, 3, 4, 5])
    }

    @Test(arguments: Array(stride(from: 0, to: 48, by: 3)))
    func `a job whose worker has just unsubscribed keeps its attempt`(steps: Int) {
        let desk = JobDesk(nodes: 3, ["attempts": "1", "ack_wait": "30m"])
        desk.add("a")
        let leaver = Worker(desk.harness, on: 2)
        leaver.send(leaver.request(Self.next, "1"))
        var left = steps
        _ = desk.harness.run {
            left -= 1
            return left < 0
        }
        leaver.send("UNSUB 1\r\n")
        desk.harness.run(for: .seconds(1))
        #expect(desk.pull() == leaver.ackSubjects.isEmpty)
    }

    @Test(arguments: [0, 2])
    func `the jobs beyond a subscription's limit keep their attempts`(node: Int) {
        let desk = JobDesk(nodes: 3, ["attempts": "1", "ack_wait": "30m"])
        desk.add(count: 5)
        let worker = Worker(desk.harness, on: node)
        worker.send("UNSUB 1 1\r\n" + worker.request(Self.next, "5"))
        desk.harness.run(for: .seconds(2))
        #expect(desk.counts[.running] == 1)
        desk.work(4)
        #expect(desk.counts == [.running: 1])
    }
}
