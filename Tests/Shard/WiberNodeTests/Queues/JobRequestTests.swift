import Testing
import WiberAuth
import WiberBase
import WiberJetStream
import WiberShardContext

@Suite("The status, the cancel and the retry of a job")
struct JobRequestTests {
    @Test(arguments: JobState.allCases)
    func `a job is found and canceled in every state`(state: JobState) throws {
        let desk = JobDesk(nodes: 3)
        desk.add("a", in: state)
        let status = try #require(desk.job("INFO", "a"))
        #expect(status.state == state)
        #expect(status.lastError == (state == .retrying || state == .dead ? "boom" : ""))
        #expect(desk.job("CANCEL", "a", key: "other")?.state == .unknown)
        let (expected, attempts): (JobState, UInt64?) =
            switch state {
            case .blocked, .delayed, .waiting: (.canceled, 0)
            case .retrying, .dead: (.canceled, 1)
            case .running, .canceling: (.canceling, 1)
            case .done: (.done, 1)
            case .canceled, .unknown: (state, nil)
            }
        let canceled = try #require(desk.job("CANCEL", "a"))
        #expect(canceled.state == expected)
        #expect(canceled.attempts == attempts)
        #expect(desk.job("CANCEL", "a")?.state == expected)
        #expect(desk.state("a") == expected)
        #expect(!desk.pull())
    }

    @Test(arguments: [JobState.delayed, .waiting, .retrying, .dead])
    func `a retry makes a job due now, once`(state: JobState) {
        let desk = JobDesk(nodes: 3)
        desk.add("a", in: state)
        let expected: JobState = state == .retrying ? .retrying : .waiting
        let attempts: UInt64 = state == .retrying ? 2 : 1
        for _ in 1...2 { #expect(desk.job("RETRY", "a")?.state == expected) }
        #expect(desk.pull())
        #expect(desk.job("INFO", "a")?.attempts == attempts)
        desk.answer("+ACK")
        #expect(desk.state("a") == .done)
        #expect(!desk.pull())
    }

    @Test func `a running or finished job is not retried`() {
        let desk = JobDesk()
        for state in [JobState.running, .canceling, .done, .canceled] {
            desk.add(state.rawValue, in: state)
            let response = desk.text("JOB.RETRY.mail.acme", #"{"id":"\#(state.rawValue)"}"#)
            #expect(response.contains(#""code":409"#), "\(response)")
            #expect(desk.state(state.rawValue) == state)
        }
        #expect(desk.job("RETRY", "none")?.state == .unknown)
    }

    @Test(arguments: ["+ACK", "-NAK", "+TERM", "+WPI"])
    func `a canceling job keeps its place through a failover, and then ends`(verdict: String) {
        let desk = JobDesk(nodes: 3, ["ordered": "true", "ack_wait": "30s"])
        desk.add("a")
        desk.add("b")
        #expect(desk.pull())
        #expect(desk.job("CANCEL", "a")?.state == .canceling)
        desk.harness.kill(0)
        #expect(desk.harness.run { desk.harness.leader("mail") != nil })
        desk.harness.run(for: .seconds(1))
        #expect(!desk.pull())
        #expect(desk.state("a") == .canceling)
        desk.answer(verdict, settling: .seconds(verdict == "+WPI" ? 31 : 1))
        let expected: JobState = verdict == "+ACK" ? .done : .canceled
        #expect(desk.state("a") == expected)
        #expect(desk.pull())
        #expect(desk.state("b") == .running)
    }

    @Test func `a request that a failed leader has not confirmed gets an error`() {
        let harness = JobDesk(nodes: 3).harness
        let client = harness.natsClient(2)
        harness.say(client, "SUB _INBOX.\(client.name) 77")
        harness.isolate(0)
        harness.call(client, "JOB.CANCEL.mail.acme", #"{"id":"a"}"#)
        let isAnswered = harness.run(within: .seconds(15)) {
            client.replies.contains { $0.contains("was interrupted") }
        }
        #expect(isAnswered)
    }

    @Test func `a cancel catches a job at any point of a move`() {
        let desk = JobDesk(nodes: 3)
        for step in UInt64(0)..<8 {
            desk.add("due\(step)", delay: "\(3 * step + 1)ms")
            #expect(desk.job("CANCEL", "due\(step)")?.attempts == 0)

            desk.add("dying\(step)", in: .running)
            desk.answer("+TERM", settling: .milliseconds(2 * step))
            #expect(desk.job("CANCEL", "dying\(step)")?.state != .unknown)

            desk.add("back\(step)", in: .dead)
            let redrive = #"{"stream_name":"mail","consumer_name":"workers"}"#
            desk.worker.send(desk.worker.request("$JS.API.STREAM.REDRIVE.mail", redrive))
            desk.harness.run(for: .milliseconds(step))
            #expect(desk.job("CANCEL", "back\(step)")?.state == .canceled)
        }
        #expect(!desk.pull())
        #expect(desk.ask(QueueInfo.table, "QUEUE.INFO.mail")?.jobs == JobCounts())
    }

    @Test(arguments: [("QUEUE.PURGE.mail.acme", ""), ("JOB.CANCEL.mail.acme", #"{"id":"a"}"#)])
    func `a stalled redrive does not bring a removed job back`(subject: String, json: String) {
        let desk = JobDesk(nodes: 3)
        let harness = desk.harness
        desk.add("a", in: .dead)
        // The cut keeps the move from being committed, and is too short to close the connections.
        let local = Worker(harness, on: 0)
        harness.run(for: .milliseconds(20))
        harness.isolate(0)
        let redrive = #"{"stream_name":"mail","consumer_name":"workers"}"#
        local.send(local.request("$JS.API.STREAM.REDRIVE.mail", redrive))
        harness.run(for: .milliseconds(20))
        local.send(local.request("$JS.API." + subject, json))
        harness.run(for: .milliseconds(20))
        harness.heal()
        harness.run(for: .seconds(2))
        #expect(desk.ask(QueueInfo.table, "QUEUE.INFO.mail")?.jobs == JobCounts())
    }

    @Test func `a job that is about to die has its reason, and can be retried`() {
        let desk = JobDesk(nodes: 3)
        for step in UInt64(0)..<4 {
            desk.add("a\(step)", in: .running)
            desk.answer("+TERM no such user", settling: .milliseconds(2 * step))
            #expect(desk.job("INFO", "a\(step)")?.lastError == "no such user")
            #expect(desk.job("RETRY", "a\(step)")?.state == .waiting)
            #expect(desk.pull())
            desk.answer("+ACK")
            #expect(desk.state("a\(step)") == .done)
        }
    }

    @Test func `a reused ID shows its newest job, and a cancel ends all`() {
        let desk = JobDesk(["dedup_window": "1s"])
        desk.add("a", in: .dead)
        desk.harness.run(for: .seconds(3))
        desk.add("a")
        #expect(desk.state("a") == .waiting)
        #expect(desk.job("CANCEL", "a")?.attempts == 1)
        #expect(desk.ask(QueueInfo.table, "QUEUE.INFO.mail")?.jobs == JobCounts())
    }

    @Test func `a tenant reaches only its own jobs`() {
        let desk = JobDesk(nodes: 3)
        let harness = desk.harness
        desk.add("mine", in: .delayed)
        desk.add("secret", key: "other", in: .delayed)
        harness.restrict(
            Permissions(publish: .allowing(["mail.acme.>", "$JS.API.JOB.*.mail.acme"]))
        )
        let bob = harness.logIn("bob")
        let list = harness.call(bob, "JOB.LIST.mail.acme", #"{"state":"delayed"}"#)
        #expect(list.contains("mine"))
        #expect(!list.contains("secret"))
        let foreign = #"{"id":"secret","key":"other"}"#
        #expect(harness.call(bob, "JOB.CANCEL.mail.acme", foreign).contains("unknown"))
        #expect(harness.call(bob, "JOB.CANCEL.mail.acme", #"{"id":"mine"}"#).contains("canceled"))
        for subject in ["JOB.CANCEL.mail.other", "JOB.LIST.mail", "QUEUE.PURGE.mail.acme"] {
            #expect(harness.call(bob, subject, foreign).contains("Permissions Violation"))
        }
        #expect(desk.state("secret", key: "other") == .delayed)
    }

    @Test func `a denied subject hides the jobs of its key`() {
        let harness = JobDesk().harness
        harness.restrict(Permissions(subscribe: .allowing(denying: "mail.other.>")))
        let bob = harness.logIn("bob")
        #expect(harness.call(bob, "JOB.LIST.mail").contains(#""code":403"#))
        #expect(harness.call(bob, "JOB.LIST.mail.other").contains(#""code":403"#))
        #expect(harness.call(bob, "JOB.LIST.mail.acme").contains(#""jobs":[]"#))
    }

    @Test func `a denied subject hides the errors of its jobs`() {
        let desk = JobDesk()
        let harness = desk.harness
        desk.add("a", key: "other", in: .dead)
        desk.add("b", key: "other", in: .retrying)
        harness.restrict(Permissions(subscribe: .allowing(denying: "mail.other.>")))
        let bob = harness.logIn("bob")
        for (verb, payload) in [("INFO", #"{"wiber_explain":true}"#), ("UNACKED", "")] {
            let response = harness.call(bob, "CONSUMER.\(verb).mail.workers", payload)
            #expect(response.contains("next_attempt_ms"), "\(response)")
            #expect(!response.contains("boom"))
        }
        let details = #"{"subjects":true}"#
        #expect(desk.text("CONSUMER.UNACKED.mail.workers", details).contains("boom"))
        for (subject, payload) in [
            ("CONSUMER.UNACKED.mail.workers", details), ("SCHEDULE.LIST.mail", ""),
        ] {
            #expect(harness.call(bob, subject, payload).contains(#""code":403"#), "\(subject)")
        }
    }

    @Test func `a denied subject hides the delayed and the dead form of its jobs`() {
        let desk = JobDesk(["dedup_window": "1s"])
        let harness = desk.harness
        desk.add("later", key: "other", in: .delayed)
        desk.add("dead", key: "other", in: .dead)
        desk.add("mine", in: .delayed)
        let gets = [#"{"seq":1}"#, #"{"seq":3}"#, #"{"last_by_subj":"$JOB.dead.other"}"#]
        for get in gets { #expect(desk.text("STREAM.MSG.GET.mail", get).contains("$JOB.")) }
        harness.restrict(Permissions(subscribe: .allowing(denying: "mail.other.>")))
        let bob = harness.logIn("bob")
        for get in gets {
            #expect(
                harness.call(bob, "STREAM.MSG.GET.mail", get).contains(#""code":403"#),
                "\(get)"
            )
        }
        for verb in ["GET", "ERASE", "RETRY"] {
            let response = harness.call(bob, "JOB.\(verb).mail.other", #"{"id":"dead"}"#)
            #expect(response.contains(#""code":403"#), "\(verb)")
        }
        #expect(harness.call(bob, "JOB.CANCEL.mail", #"{"all":true}"#).contains(#""code":403"#))
        #expect(
            harness.call(bob, "JOB.GET.mail.acme", #"{"id":"mine"}"#).contains("mail.acme.send")
        )
    }

    @Test func `an invalid request gets its reason`() {
        let desk = JobDesk()
        desk.harness.addQueue("plain")
        _ = desk.harness.configure("CREATE", #""max_msgs":-1"#)
        let id = #"{"id":"a"}"#
        let cases = [
            ("JOB.INFO.none", id, "stream not found"),
            ("JOB.INFO.S", id, "not a job queue"),
            ("JOB.INFO.mail", id, "Add the key"),
            ("JOB.INFO.plain.acme", id, "Omit the key"),
            ("JOB.INFO.mail.acme", "{}", "Invalid job ID"),
            ("JOB.LIST.mail.*", "", "Invalid key"),
            ("JOB.LIST.mail.acme.x", "", "Invalid key"),
            ("JOB.LIST.mail", #"{"state":"unknown"}"#, "A list needs"),
            ("QUEUE.PURGE.mail", #"{"key":"acme"}"#, "no field 'key'"),
            ("JOB.RESCHEDULE.mail.acme", id, "Invalid delay"),
            ("JOB.RESCHEDULE.mail.acme", #"{"id":"a","delay":"soon"}"#, "Invalid delay"),
            ("JOB.RETRY.mail.acme", #"{"id":"a","delay":"1h"}"#, "Only JOB.RESCHEDULE"),
            ("JOB.CANCEL.mail.acme", #"{"id":"a","all":true}"#, "has no field 'id'"),
            ("JOB.CANCEL.mail", #"{"state":"dead","all":true}"#, "either state or all"),
            ("JOB.ERASE.mail", #"{"all":true}"#, "Only a cancel or a retry"),
            ("JOB.CANCEL.mail", #"{"state":"done"}"#, "Invalid state"),
            ("JOB.RETRY.mail", #"{"state":"running"}"#, "Invalid state"),
            ("JOB.CANCEL.mail", "{}", "Add the key"),
            ("STREAM.REDRIVE.mail", #"{"stream_name":"S","consumer_name":"c"}"#, "own consumer"),
        ]
        for (subject, payload, reason) in cases {
            #expect(desk.text(subject, payload).contains(reason), "\(subject)")
        }
    }

    @Test func `a flood gets all its answers, and does not hold up another key`() {
        let desk = JobDesk()
        let flood = desk.worker.request("$JS.API.JOB.INFO.mail.other", #"{"id":"a"}"#)
        desk.worker.send(String(repeating: flood, count: 1_200))
        #expect(desk.state("a") == .unknown)
        desk.harness.run(for: .seconds(5))
        let answers = desk.worker.client.replies.count { $0.contains("job_info_response") }
        #expect(answers == 1_200)
    }
}
