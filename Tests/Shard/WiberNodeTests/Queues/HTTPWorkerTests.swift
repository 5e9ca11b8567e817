import Testing
import WiberAuth
import WiberBase
import WiberFrontend
import WiberJetStream
import WiberShardContext

@testable import WiberNode

@Suite("A queue's workers on the application port")
struct HTTPWorkerTests {
    private static let pull = "topics/mail/consumers/workers/pull"

    private func makeDesk(
        nodes: Int = 3,
        _ settings: [String: String] = [:]
    ) -> (desk: JobDesk, worker: HTTPWorker) {
        let desk = JobDesk(nodes: nodes, settings) { $0.app = AppSettings() }
        return (desk, HTTPWorker(desk.harness))
    }

    // MARK: Answers

    @Test func `a released job keeps its attempt`() {
        let (desk, worker) = makeDesk(["attempts": "1"])
        desk.add("a")
        for count in 1...3 {
            let job = worker.next()
            #expect(job["Wiber-Deliveries"] == "\(count)" && job["Wiber-Attempt"] == "1")
            #expect(job["Wiber-Header-Wiber-Attempt"] == nil)
            for _ in 1...2 { #expect(worker.answer(job, "release") == "204") }
        }
        #expect(worker.answer(worker.next(), "release?delay=5s") == "204")
        #expect(worker.next().status == 204)
        let list = worker.post("\(Self.pull)?wait=10s").body
        #expect(list.number(of: "deliveries") == 5 && list.number(of: "attempt") == 1)
    }

    @Test func `a retry follows the policy unless it has a delay`() {
        let (desk, worker) = makeDesk()
        desk.add("a")
        #expect(worker.answer(worker.next(), "retry?delay=0") == "204")
        let second = worker.next()
        #expect(second["Wiber-Attempt"] == "2")
        #expect(worker.answer(second, "retry") == "204")
        #expect(worker.next("wait=10s").status == 204)
        #expect(desk.state("a") == .retrying)
    }

    @Test(arguments: ["retry", "terminate"])
    func `a long error in the body keeps its start and its end`(action: String) {
        let (desk, worker) = makeDesk(nodes: 1)
        desk.add("a")
        let job = worker.next()
        let trace = "Traceback:\n" + String(repeating: "  File x\n", count: 5_000) + "KeyError: 7"
        #expect(worker.answer(job, "\(action)?reason=x", trace) == "400 bad_request")
        #expect(worker.answer(job, action, trace) == "204")
        desk.harness.run(for: .seconds(1))
        let error = desk.job("INFO", "a")?.lastError ?? ""
        #expect(error.hasPrefix("Traceback:\n") && error.hasSuffix("\nKeyError: 7"), "\(error)")
    }

    @Test(arguments: [("ack", "result", 1_020 << 10), ("extend", "progress", 1 << 10)])
    func `a body must be one JSON value within its limit`(action: String, name: String, size: Int) {
        let (desk, worker) = makeDesk(nodes: 1)
        desk.add("a")
        let job = worker.next()
        for body in ["done", " ", #"1,"lease":0"#, "{"] {
            #expect(worker.answer(job, action, body) == "400 bad_request")
        }
        let largest = "\"" + String(repeating: "x", count: size - 2) + "\""
        #expect(worker.answer(job, action, largest + " ") == "413 too_long")
        #expect(desk.state("a") == .running)
        #expect(worker.answer(job, action, largest) == "204")
        let status = desk.text("JOB.INFO.mail.acme", #"{"id":"a"}"#)
        #expect(status.contains("\"\(name)\":\(largest)"))
    }

    @Test func `a release has a reason, and a result can be bytes or be missing`() {
        let (desk, worker) = makeDesk(nodes: 1)
        desk.add("a")
        #expect(worker.answer(worker.next(), "release?reason=busy") == "204")
        #expect(desk.job("INFO", "a")?.lastError == "busy")
        let job = worker.next()
        #expect(worker.answer(job, "ack?result=dropped", "x") == "400 bad_request")
        #expect(worker.answer(job, "ack?result=bytes", "{\0") == "204")
        #expect(desk.text("JOB.INFO.mail.acme", #"{"id":"a"}"#).contains(#"_base64":"ewA=""#))
        desk.add("b")
        #expect(worker.answer(worker.next(), "ack?result=dropped") == "204")
        #expect(desk.job("INFO", "b")?.isResultDropped == true)
    }

    @Test func `a worker learns that its answer is stale, or that its job is canceled`() {
        let (desk, worker) = makeDesk(["retry": "100ms"])
        desk.add("a")
        let first = worker.next("lease=1s")
        let second = worker.next("wait=5s")
        #expect(second["Wiber-Attempt"] == "2")
        for action in ["extend", "extend?lease=1m", "retry", "release", "terminate"] {
            #expect(worker.answer(first, action) == "410 stale_receipt")
        }
        #expect(desk.job("CANCEL", "a")?.state == .canceling)
        #expect(worker.answer(second, "extend") == "410 job_canceled")
        #expect(worker.answer(second, "release") == "410 job_canceled")
        desk.harness.run(for: .seconds(1))
        #expect(desk.state("a") == .canceled)
    }

    @Test func `a report gives the lease a new length`() {
        let (desk, worker) = makeDesk()
        desk.add("a")
        let job = worker.next("lease=2s")
        #expect(worker.answer(job, "extend?lease=13h") == "400 bad_request")
        #expect(worker.answer(job, "extend?lease=100s") == "204")
        desk.harness.run(for: .seconds(90))
        #expect(desk.state("a") == .running)
        #expect(worker.answer(job, "extend?lease=0") == "204")
        #expect(desk.state("a") == .retrying)
    }

    @Test func `an ordinary consumer refuses the features of a queue`() {
        let (desk, worker) = makeDesk(nodes: 1)
        let settings =
            #"{"stream_name":"plain","config":{"durable_name":"c","ack_policy":"explicit"}}"#
        #expect(!desk.text("STREAM.CREATE.plain", #"{"name":"plain"}"#).contains("err_code"))
        #expect(!desk.text("CONSUMER.CREATE.plain.c", settings).contains("err_code"))
        #expect(worker.post("publish/plain", "x").status == 200)
        let message = worker.post("topics/plain/consumers/c/next")
        #expect(message.status == 200 && message["Wiber-Attempt"] == nil)
        let receipt = "receipts/\(message.receipt)"
        let requests = [
            ("topics/plain/consumers/c/next?lease=1s", ""),
            ("topics/plain/consumers/c/pull?id=a", ""),
            ("\(receipt)/release", ""), ("\(receipt)/ack", "1"), ("\(receipt)/extend", "1"),
            ("\(receipt)/extend?lease=1s", ""),
        ]
        for (path, body) in requests {
            let response = worker.post(path, body)
            #expect(response.status == 400 && response.body.contains("Only a job queue"), "\(path)")
        }
        #expect(worker.answer(message, "extend") == "204")
        #expect(worker.answer(message, "retry", "busy") == "204")
        #expect(worker.answer(worker.post("topics/plain/consumers/c/next"), "ack") == "204")
    }

    // MARK: Pulls

    @Test(arguments: ["next", "pull"])
    func `a pull without a wait ends at once, or waits only for a slow commit`(route: String) {
        let (desk, worker) = makeDesk()
        let path = "topics/mail/consumers/workers/\(route)?wait=0"
        let start = desk.harness.now
        #expect(worker.post(path).status == (route == "next" ? 204 : 200))
        #expect(desk.harness.now.since(start) < .milliseconds(50))
        #expect(!desk.publish("the-job").contains("error"))
        desk.harness.linkDelay = .milliseconds(120)
        #expect(worker.post(path).body.contains("the-job"))
    }

    @Test func `a pull with the same ID gets the same job`() {
        let (desk, worker) = makeDesk()
        for id in ["a", "b"] { desk.add(id) }
        let first = worker.next("id=p1")
        let again = HTTPWorker(desk.harness).next("id=p1")
        #expect(first["Wiber-Job-Id"] == "a" && again["Wiber-Job-Id"] == "a")
        #expect(again["Wiber-Deliveries"] == "1")
        #expect(worker.next("id=p2")["Wiber-Job-Id"] == "b")
        for id in ["", "%FF", String(repeating: "x", count: 129)] {
            #expect(worker.next("id=\(id)").summary == "400 bad_request")
        }
    }

    @Test(arguments: [1, 3], ["", "&id=p1"])
    func `the jobs of an unfinished response are released, unless the pull has an ID`(
        nodes: Int,
        query: String
    ) throws {
        let (desk, worker) = makeDesk(nodes: nodes)
        desk.add(count: 30, payload: String(repeating: "x", count: 100_000))
        let connection = try collect(query, desk.harness, worker)
        desk.harness.handle(nodes - 1, .closed(connection, wasReset: true))
        desk.harness.run(for: .seconds(2))
        #expect(worker.client.rawInput == [])
        #expect((desk.counts[.running] == nil) == query.isEmpty)
        let job = HTTPWorker(desk.harness).next("wait=2s\(query)")
        #expect(job["Wiber-Deliveries"] == (query.isEmpty ? "2" : "1"))
        #expect(job["Wiber-Attempt"] == "1")
    }

    @Test func `a user who loses the permission gets none of the collected jobs`() throws {
        let (desk, _) = makeDesk()
        desk.add(count: 30, payload: String(repeating: "x", count: 100_000))
        desk.harness.restrict(Permissions(), anonymous: "bob")
        let worker = HTTPWorker(desk.harness)
        _ = try collect("", desk.harness, worker)
        desk.harness.restrict(Permissions(publish: .allowing(["mail.>"])), anonymous: "bob")
        #expect(worker.finish().summary == "403 forbidden")
        desk.harness.run(for: .seconds(2))
        #expect(desk.counts[.running] == nil)
    }

    /// Runs a pull until the node has put the first jobs into its response.
    private func collect(
        _ query: String,
        _ harness: NodeHarness,
        _ worker: HTTPWorker
    ) throws -> ConnectionID {
        harness.run(for: .milliseconds(100))
        let sessions = try #require(harness.machines.last?.core?.frontend.sessions)
        let connection = try #require(
            sessions.connections.last { sessions[$0]?.port == .application }
        )
        let before = sessions.counters.natsMessagesOut
        worker.begin("\(Self.pull)?max=100\(query)")
        #expect(harness.run { sessions.counters.natsMessagesOut > before })
        try #require(sessions.counters.natsMessagesOut < before + 30)
        return connection
    }
}
