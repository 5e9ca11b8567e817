import Foundation
import Testing
import WiberAuth
import WiberBase
import WiberJetStream
import WiberShardContext

@Suite("Reading, rescheduling, erasing and changing many jobs")
struct JobChangeTests {
    private static let stored: [JobState] = [.dead, .retrying, .running, .delayed, .waiting]
    private static let redrive = #""stream_name":"mail","consumer_name":"workers""#

    // MARK: One job

    @Test(arguments: JobState.allCases)
    func `a get returns a stored job under its own subject`(state: JobState) {
        let desk = JobDesk(nodes: 3)
        desk.add("a", in: state)
        let response = desk.text("JOB.GET.mail.acme", #"{"id":"a"}"#)
        guard ![.done, .canceled, .unknown].contains(state) else {
            #expect(response.number(of: "code") == 404)
            return
        }
        #expect(response.contains(#""subject":"mail.acme.send""#), "\(response)")
        #expect(decoded("data", in: response) == "x")
        let headers = decoded("hdrs", in: response)
        #expect(headers.contains("Wiber-Job-Id: a"))
        #expect(!headers.contains("Wiber-Job-Subject"))
        #expect(headers.contains("Wiber-Dead-Detail: boom") == (state == .dead))
        #expect(desk.state("a") == state)
    }

    private func decoded(_ field: String, in json: String) -> String {
        let text = json.firstRange(of: "\"\(field)\":\"").map {
            String(json[$0.upperBound...].prefix { $0 != "\"" })
        }
        return String(decoding: Data(base64Encoded: text ?? "") ?? Data(), as: UTF8.self)
    }

    @Test(arguments: [JobState.delayed, .waiting, .retrying, .dead])
    func `a rescheduled job runs once, at its new time`(state: JobState) throws {
        let desk = JobDesk(nodes: 3)
        desk.add("a", in: state)
        let request = #"{"id":"a","delay":"10s"}"#
        let status = try #require(desk.ask(JobStatus.table, "JOB.RESCHEDULE.mail.acme", request))
        #expect(status.state == (state == .retrying ? .retrying : .delayed))
        #expect(status.next != nil)
        desk.lead(on: 1)
        desk.harness.run(for: .seconds(6))
        #expect(!desk.pull())
        desk.harness.run(for: .seconds(2))
        #expect(desk.pull())
        desk.answer("+ACK")
        #expect(desk.state("a") == .done)
        #expect(desk.counts == [:])
    }

    @Test func `a delayed job that is retried early is due at the time of the retry`() {
        let desk = JobDesk()
        desk.add("a", in: .delayed)
        func headers() -> String {
            decoded("hdrs", in: desk.text("JOB.GET.mail.acme", #"{"id":"a"}"#))
        }
        #expect(headers().contains("Wiber-Due: 2026-01-01T01:0"))
        #expect(desk.job("RETRY", "a")?.state == .waiting)
        #expect(headers().contains("Wiber-Due: 2026-01-01T00:0"))
    }

    @Test func `a death waits while the account has no space for it, until a cancel frees some`() {
        let desk = JobDesk()
        var (policy, account) = (AccessPolicy(), Account(.global, hasJetStream: true))
        account.jetStream?.all.diskBytes = 4_000
        policy.accounts = AccountTable([account])
        desk.harness.handle(0, .accessReloaded(policy))
        desk.add(count: 20)
        desk.work(20, "+TERM " + String(repeating: "\u{1F600}", count: 128))
        desk.harness.run(for: .seconds(2))
        func isWaiting() -> Bool {
            desk.text("CONSUMER.INFO.mail.workers", #"{"wiber_explain":true}"#)
                .contains("no space for more dead jobs")
        }
        #expect((7_000...9_000).contains(desk.text("STREAM.INFO.mail").number(of: "bytes") ?? 0))
        #expect(isWaiting())
        for number in 1...11 { #expect(desk.job("CANCEL", "@\(number)")?.state == .canceled) }
        desk.harness.run(for: .seconds(5))
        #expect(!isWaiting())
        #expect(desk.counts == [.dead: 9])
        #expect(desk.text("CONSUMER.INFO.mail.workers").number(of: "num_ack_pending") == 0)
    }

    @Test func `a running or finished job is not rescheduled`() {
        let desk = JobDesk()
        for state in [JobState.running, .canceling, .done, .canceled] {
            desk.add(state.rawValue, in: state)
            let request = #"{"id":"\#(state.rawValue)","delay":"1h"}"#
            #expect(desk.text("JOB.RESCHEDULE.mail.acme", request).number(of: "code") == 409)
            #expect(desk.state(state.rawValue) == state)
        }
    }

    @Test(arguments: stored + [.done, .canceled])
    func `an erasure leaves no payload and no error of any form on any disk`(state: JobState) {
        let (payload, error) = ("the-secret-payload", "the-secret-error")
        var desk = JobDesk(nodes: 3)
        desk.add("dead", in: .dead)
        desk.add("later", in: .delayed)
        desk.add("failed", in: .retrying)
        _ = desk.publish(payload, "Nats-Msg-Id: a", "Wiber-Delay: 100ms")
        for verdict in [#"-NAK {"reason":"\#(error)"}"#, "+TERM \(error)"] {
            desk.work(1, verdict)
            #expect(desk.job("RETRY", "a") != nil)
        }
        switch state {
        case .dead: desk.work(1, "+TERM \(error)")
        case .retrying: desk.work(1, #"-NAK {"reason":"\#(error)"}"#)
        case .done: desk.work(1)
        case .running: #expect(desk.pull())
        case .delayed: _ = desk.text("JOB.RESCHEDULE.mail.acme", #"{"id":"a","delay":"1h"}"#)
        case .canceled: _ = desk.job("CANCEL", "a")
        case .blocked, .waiting, .canceling, .unknown: break
        }
        #expect(desk.state("a") == state)
        for text in [payload, error] { #expect(desk.harness.files(with: text).count >= 3) }
        #expect(desk.job("ERASE", "a")?.state == (state == .done ? .done : .canceled))
        // Followers learn of the commit with the next heartbeat.
        #expect(desk.harness.run { desk.harness.isSettled("mail") })
        #expect(desk.harness.finishesErasures())
        for text in [payload, error] { #expect(desk.harness.files(with: text) == []) }
        desk = desk.restarted()
        #expect(desk.counts == [.dead: 1, .delayed: 1, .retrying: 1])
        for id in ["dead", "failed"] { #expect(desk.job("INFO", id)?.lastError == "boom") }
        #expect(desk.publish("x", "Nats-Msg-Id: a").contains(#""duplicate":true"#))
    }

    @Test(arguments: [0, 1], [0, 100, 1_000] as [UInt64])
    func `an accepted erasure ends although a node fails`(victim: Int, milliseconds: UInt64) {
        let desk = JobDesk(nodes: 3)
        let harness = desk.harness
        desk.add("later", in: .delayed)
        _ = desk.publish("a-secret-payload", "Nats-Msg-Id: a")
        desk.work(1, #"-NAK {"reason":"a-secret-error"}"#)
        #expect(desk.job("ERASE", "a")?.state == .canceled)
        harness.run(for: .milliseconds(milliseconds))
        harness.cutPower(victim)
        harness.run(for: .seconds(5))
        harness.start(victim)
        #expect(harness.run { harness.isSettled("mail") })
        #expect(harness.finishesErasures())
        #expect(harness.files(with: "a-secret") == [])
        #expect(desk.counts == [.delayed: 1])
    }

    @Test func `an erasure warns while a topic has the jobs that a failover has saved`() {
        let desk = JobDesk()
        desk.add("a")
        var saved = TopicConfiguration(name: "SAVED_mail_1_2", replicas: 1)
        saved.saved = TopicConfiguration(name: "mail", replicas: 1).asSaved(.meta, epoch: 1).saved
        #expect(desk.harness.administer(at: 0, .createTopic(saved)) == .done)
        #expect(desk.job("ERASE", "a")?.warning.contains("topic SAVED_mail_1_2") == true)
        #expect(desk.text("STREAM.DELETE.SAVED_mail_1_2").contains("success"))
        #expect(desk.job("ERASE", "a")?.warning == "")
    }

    // MARK: Many jobs

    /// A queue in which two keys each have one job in each state, whose name is the job's ID.
    private func filled() -> JobDesk {
        let desk = JobDesk(nodes: 3)
        for state in Self.stored {
            for key in ["acme", "other"] { desk.add(state.rawValue, key: key, in: state) }
        }
        return desk
    }

    @Test func `a cancel by state ends only the jobs of that state and key`() {
        let desk = filled()
        for state in Self.stored {
            let request = #"{"state":"\#(state.rawValue)"}"#
            let changes = desk.ask(JobChanges.table, "JOB.CANCEL.mail.acme", request)
            #expect(changes?.changed == (state == .running ? 0 : 1))
            #expect(changes?.canceling == (state == .running ? 1 : 0))
            #expect(changes?.next == 0)
            #expect(desk.state(state.rawValue) == (state == .running ? .canceling : .canceled))
            #expect(desk.state(state.rawValue, key: "other") == state)
        }
        #expect(desk.ask(JobChanges.table, "JOB.CANCEL.mail", #"{"all":true}"#)?.changed == 4)
        #expect(desk.counts == [.running: 2])
    }

    @Test(arguments: ["CANCEL", "RETRY"])
    func `a change of many jobs refuses a field that it would ignore`(verb: String) {
        let desk = JobDesk()
        desk.add("a", in: .dead)
        for (name, value) in [("key", #""other""#), ("id", #""""#), ("limit", "1")] {
            for selection in [#""all":true"#, #""state":"dead""#] {
                let response = desk.text(
                    "JOB.\(verb).mail",
                    #"{\#(selection),"\#(name)":\#(value)}"#
                )
                #expect(response.contains("has no field '\(name)'"), "\(response)")
            }
        }
        #expect(desk.counts == [.dead: 1])
    }

    @Test func `a retry of all jobs takes the dead and the retrying ones`() {
        let desk = filled()
        func retry(_ target: String, _ request: String) -> UInt64? {
            desk.ask(JobChanges.table, "JOB.RETRY.\(target)", request)?.changed
        }
        #expect(retry("mail.acme", #"{"all":true}"#) == 2)
        #expect(desk.state("dead") == .waiting)
        #expect(desk.state("dead", key: "other") == .dead)
        #expect(desk.state("delayed") == .delayed)
        #expect(retry("mail", #"{"state":"delayed"}"#) == 2)
        #expect(retry("mail", #"{"state":"dead"}"#) == 1)
        desk.work(7)
        #expect(desk.counts == [.running: 2, .retrying: 1])
    }

    @Test(arguments: ["CANCEL", "RETRY"], ["mail", "mail.acme"])
    func `the pages of a change cover each earlier job once, and no later one`(
        verb: String,
        target: String
    ) throws {
        let desk = JobDesk()
        desk.add(count: 1_200, "Wiber-Delay: 1h")
        // A page then has no time for all three rounds.
        desk.harness.slowWrites = 800...800
        var request = JobRequest()
        request.state = .delayed
        var changed: [UInt64] = []
        repeat {
            let json = String(decoding: JobRequest.table.encode(request), as: UTF8.self)
            let page = try #require(desk.ask(JobChanges.table, "JOB.\(verb).\(target)", json))
            changed.append(page.changed)
            request.from = page.next
            request.before = page.before
            desk.add("new\(changed.count)", in: .delayed)
        } while request.from > 0 && changed.count < 200
        #expect(changed.count > 1)
        #expect(changed.reduce(0, +) == 1_200)
        #expect(desk.counts[.delayed] == UInt64(changed.count))
        #expect(desk.counts[.waiting] == (verb == "RETRY" ? 1_200 : nil))
    }

    @Test func `a redrive of the stream retries the dead jobs that it selects`() {
        let desk = JobDesk(nodes: 3)
        for key in ["acme", "other"] { desk.add(count: 3, key: key) }
        desk.work(6, "+TERM")
        desk.add("later", in: .delayed)
        func redrive(_ more: String = "") -> UInt64? {
            desk.text("STREAM.REDRIVE.mail", "{\(Self.redrive)\(more)}").number(of: "redriven")
        }
        #expect(redrive(#","subject":"mail.other.>""#) == 3)
        #expect(desk.state("@4", key: "other") == .waiting)
        #expect(redrive(#","limit":1"#) == 1)
        #expect(redrive() == 2)
        #expect(redrive() == 0)
        #expect(desk.counts == [.waiting: 6, .delayed: 1])
    }

    @Test(
        arguments: ["QUEUE.PURGE.mail", "QUEUE.PURGE.mail.acme", "JOB.CANCEL.mail.acme"],
        [0, 10] as [UInt64]
    )
    func `a removal of all jobs catches those that move meanwhile`(
        subject: String,
        milliseconds: UInt64
    ) {
        let desk = JobDesk(nodes: 3)
        let harness = desk.harness
        desk.add(count: 50)
        desk.work(50, "+TERM")
        desk.add(count: 2_100, "Wiber-Delay: 5s")
        let due = desk.job("INFO", "@101")?.next?.rawValue ?? 0
        #expect(harness.run { harness.time(0).wall.rawValue >= due })
        desk.worker.send(desk.worker.request("$JS.API.STREAM.REDRIVE.mail", "{\(Self.redrive)}"))
        harness.run(for: .milliseconds(milliseconds))
        let cancels = subject.hasPrefix("JOB")
        let response = desk.text(subject, cancels ? #"{"all":true}"# : "")
        #expect(response.number(of: cancels ? "changed" : "removed") == 2_150, "\(response)")
        harness.run(for: .seconds(2))
        #expect(desk.counts == [:])
        #expect(!desk.pull())
    }
}
