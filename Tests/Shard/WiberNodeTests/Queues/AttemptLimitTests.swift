import Testing
import WiberBase
import WiberJetStream

@Suite("A job's own limit of attempts")
struct AttemptLimitTests {
    private static let failure: String = #"-NAK {"reason":"boom"}"#

    private func add(_ id: String, limit: Int, to desk: JobDesk) {
        let reply: String = desk.publish("x", "Nats-Msg-Id: \(id)", "Wiber-Max-Attempts: \(limit)")
        #expect(reply.contains(#""seq":"#) && !reply.contains("error"), "\(reply)")
    }

    /// Fails the running attempt of the only job, and then all others, and returns the dead job.
    private func failUntilDead(_ id: String, _ desk: JobDesk) -> JobStatus? {
        for _ in 0..<8 {
            desk.answer(Self.failure)
            guard desk.state(id) == .retrying else { break }
            _ = desk.job("RETRY", id)
            #expect(desk.pull())
        }
        #expect(desk.state(id) == .dead)
        return desk.job("INFO", id)
    }

    @Test(arguments: [("1", 3), ("5", 2), ("5", 1), ("none", 2)])
    func `it replaces the queue's limit, for that job only`(attempts: String, limit: Int) {
        let desk = JobDesk(["attempts": attempts])
        add("own", limit: limit, to: desk)
        #expect(desk.job("INFO", "own")?.attemptsMax == UInt64(limit))
        #expect(desk.pull())
        #expect(failUntilDead("own", desk)?.attempts == UInt64(limit))

        desk.add("plain", in: .running)
        desk.answer(Self.failure)
        #expect(desk.state("plain") == (attempts == "1" ? .dead : .retrying))
        #expect(desk.job("INFO", "plain")?.attemptsMax == 0)
    }

    @Test(arguments: [("1", 2, JobState.retrying), ("5", 1, .dead)])
    func `it counts for a lease that ends`(attempts: String, limit: Int, state: JobState) {
        let desk = JobDesk(["attempts": attempts, "ack_wait": "2s"])
        add("own", limit: limit, to: desk)
        #expect(desk.pull())
        desk.harness.run(for: .seconds(4))
        #expect(desk.state("own") == state)
    }

    @Test func `a dead job that is sent back has the same limit again`() {
        let desk = JobDesk(["attempts": "1"])
        add("own", limit: 2, to: desk)
        for _ in 0..<2 {
            #expect(desk.pull())
            #expect(failUntilDead("own", desk)?.attempts == 2)
            _ = desk.job("RETRY", "own")
        }
    }

    @Test(arguments: ["1", "9"])
    func `it holds through failovers during and between attempts`(attempts: String) {
        let desk = JobDesk(nodes: 3, ["attempts": attempts, "ack_wait": "1h"])
        func failOver(from node: Int) {
            desk.lead(on: node)
            desk.harness.kill(node)
            #expect(desk.harness.run { desk.harness.leader("mail").map { $0 != node } == true })
            desk.harness.start(node)
            #expect(desk.harness.becomesReady(node))
            #expect(desk.harness.run { desk.harness.isSettled("mail") })
        }
        add("own", limit: 3, to: desk)
        #expect(desk.pull())
        failOver(from: 0)
        desk.answer(Self.failure)
        #expect(desk.state("own") == .retrying)
        failOver(from: 1)
        _ = desk.job("RETRY", "own")
        #expect(desk.pull())
        #expect(failUntilDead("own", desk)?.attempts == 3)
    }

    @Test(arguments: [("1", 2, JobState.retrying), ("5", 1, .dead)])
    func `a restart keeps it for a running job`(attempts: String, limit: Int, state: JobState) {
        let old = JobDesk(["attempts": attempts, "ack_wait": "10s"])
        add("own", limit: limit, to: old)
        #expect(old.pull())
        let desk: JobDesk = old.restarted()
        desk.harness.run(for: .seconds(15))
        #expect(desk.state("own") == state)
    }

    @Test func `it is refused while a node of the previous version could join`() {
        let desk = JobDesk { $0.release = .previous }
        let reply: String = desk.publish("x", "Wiber-Max-Attempts: 2")
        #expect(reply.contains("need version 0.5 on all nodes"), "\(reply)")
    }

    @Test(arguments: ["0", "-1", "10001", "70000", "two", "1.5", ""])
    func `an invalid limit is refused`(value: String) {
        let desk = JobDesk()
        let reply: String = desk.publish("x", "Wiber-Max-Attempts: \(value)")
        #expect(reply.contains("Wiber-Max-Attempts must be a number from 1 to 10000"), "\(reply)")
        #expect(desk.counts.isEmpty)
    }
}
