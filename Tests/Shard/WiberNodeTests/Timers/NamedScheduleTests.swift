import Testing
import WiberAuth
import WiberBase
import WiberJetStream
import WiberShardContext

@Suite("Named schedules")
struct NamedScheduleTests {
    private func settings(_ cron: String, _ subject: String = "mail.a.x") -> String {
        #"{"cron":"\#(cron)","subject":"\#(subject)"}"#
    }

    @discardableResult
    private func send(_ harness: NodeHarness, _ subject: String, _ json: String = "") -> String {
        let command = AdminCommand.jetStream(
            subject: "SCHEDULE." + subject,
            payload: Array(json.utf8)
        )
        guard case .message(let response)? = harness.administer(at: 0, command) else { return "" }
        return String(decoding: response, as: UTF8.self)
    }

    private func info(_ response: String) throws -> ScheduleInfo {
        try #require(!response.contains("err_code"), "\(response)")
        return try ScheduleInfo.table.decode(Array(response.utf8))
    }

    /// The number of jobs that the schedules have added.
    private func count(_ harness: NodeHarness) -> UInt64? {
        harness.consumerAPI("INFO.mail.workers").number(of: "num_pending")
    }

    private func seconds(_ time: Timestamp?) -> UInt64 { (time?.rawValue ?? 0) / 1_000_000_000 }

    @Test func `a schedule runs until it is paused or deleted, and a repeat keeps its state`()
        throws
    {
        let harness = NodeHarness.queue()
        send(harness, "CREATE.mail.tick", settings("@every 1s"))
        #expect(harness.eventually { count(harness) == 2 })
        let paused = try info(send(harness, "PAUSE.mail.tick"))
        harness.run(for: .seconds(3))
        let again = try info(send(harness, "CREATE.mail.tick", settings("@every  1s")))
        #expect(again == paused)
        #expect(count(harness) == 2)
        send(harness, "RESUME.mail.tick")
        #expect(harness.eventually { count(harness) == 3 })
        #expect(send(harness, "DELETE.mail.tick").number(of: "missed_runs") == 0)
        #expect(send(harness, "DELETE.mail.tick").number(of: "err_code") == 10_037)
        harness.run(for: .seconds(3))
        #expect(count(harness) == 3)
    }

    @Test func `each time runs once or is missed, although a leader fails`() throws {
        let harness = NodeHarness.queue(nodes: 3)
        let first = try info(send(harness, "CREATE.mail.tick", settings("@every 1s")))
        harness.run(for: .seconds(2))
        let leader = try #require(harness.leader("mail"))
        harness.cutPower(leader)
        harness.run(for: .seconds(8))
        harness.start(leader)
        harness.run(for: .seconds(8))
        let last = try info(send(harness, "PAUSE.mail.tick"))
        harness.run(for: .seconds(2))
        let times = seconds(last.lastRun) + 1 - seconds(first.nextRun)
        #expect(times >= 17)
        #expect(count(harness) == times - last.missedRuns)
        #expect(harness.streams("INFO.mail").number(of: "messages") == times - last.missedRuns + 1)
    }

    @Test func `purges, deletions and replacements spare a schedule`() {
        let harness = NodeHarness.queue()
        send(harness, "CREATE.mail.nightly", settings("0 3 * * *"))
        let client = harness.natsClient(0)
        _ = harness.publish(client, "mail.a.x")
        let replaced = harness.publish(client, "mail.a.x", "Wiber-Delay: 1h", "Wiber-Replaces: 1")
        #expect(replaced.contains("err_code"))
        #expect(harness.streams("MSG.DELETE.mail", #"{"seq":1}"#).contains("wiber schedule rm"))
        #expect(harness.streams("PURGE.mail").number(of: "purged") == 1)
        #expect(harness.administer(at: 0, .keep(topic: "mail", newest: 0)) == .done)
        #expect(send(harness, "LIST.mail").contains("nightly"))
    }

    @Test func `a request that cannot work is refused with its reason`() {
        let harness = NodeHarness.queue(["key": "subject:2"])
        _ = harness.configure("CREATE", #""max_msgs":-1"#)
        let large = String(repeating: "x", count: ScheduleRequest.payloadLengthMax + 1)
        let rows: [(String, String, String)] = [
            ("mail.a", settings("@daily", "other.a"), "Invalid subject"),
            ("mail.a", settings("@daily", "mail.*"), "Invalid subject"),
            ("mail.a", settings("@daily", "mail"), "Invalid subject"),
            ("mail.a", settings("0 0 31 4 *"), "matches no date"),
            ("mail.a", #"{"cron":"@daily","subject":"mail.a","zone":"Mars"}"#, "time zone"),
            ("mail.a", #"{"cron":"@daily","subject":"mail.a","payload":"\#(large)"}"#, "too large"),
            ("mail.a", #"{"cron":"@daily","subject":"mail.a","overlap":"no"}"#, "`allow` or"),
            ("mail.a:b", settings("@daily"), "Invalid schedule name"),
            ("mail.a", settings("@daily", "$JOB.dead.a"), "Invalid subject"),
            ("S.a", settings("@daily"), "job queue"),
        ]
        for (name, json, text) in rows {
            #expect(send(harness, "CREATE.\(name)", json).contains(text))
        }
    }

    @Test func `a full quota makes runs missed`() throws {
        let harness = NodeHarness.queue(["quota_messages": "3"])
        send(harness, "CREATE.mail.tick", settings("@every 1s"))
        harness.run(for: .seconds(6))
        let last = try info(send(harness, "PAUSE.mail.tick"))
        #expect(count(harness) == 3)
        #expect(last.missedRuns >= 2)
    }

    @Test func `a list has pages in the order of the names`() throws {
        let harness = NodeHarness.queue()
        for number in (100...200).reversed() {
            send(harness, "CREATE.mail.s\(number)", settings("0 3 * * *"))
        }
        let page = try SchedulePage.table.decode(Array(send(harness, "LIST.mail").utf8))
        #expect(page.next == "s199")
        let rest = send(harness, "LIST.mail", #"{"after":"s199"}"#)
        let names = try SchedulePage.table.decode(Array(rest.utf8)).schedules.map(\.name)
        #expect(names == ["s200"])
    }

    @Test func `a record is paused in a queue of another name`() throws {
        let stored =
            #"{"queue":"mail","schedule":{"name":"a","config":{"cron":"@daily","subject":"mail.a"},"#
            + #""paused":false,"next_run":"2027-01-02T00:00:00Z","missed_runs":0,"#
            + #""skipped_runs":0},"next_offset":-25200}"#
        let record = try ScheduleRecord.table.decode(Array(stored.utf8))
        #expect(ScheduleRecord.table.encode(record) == Array(stored.utf8))
        #expect(!record.schedule(in: "mail").isPaused)
        #expect(record.schedule(in: "copy").isPaused)
        #expect(record.schedule(in: "copy").nextRun == nil)
    }

    private func addQueue(_ harness: NodeHarness, _ client: TestClient) throws {
        for request in try QueuePlan("mail").requests {
            let json = String(decoding: request.payload, as: UTF8.self)
            let response = harness.tenantRequest(client, "$JS.API." + request.subject, json)
            #expect(!response.contains("err_code"))
            harness.run(for: .seconds(1))
        }
    }

    @Test func `a user changes only the schedules to whose subjects it may publish`() throws {
        let harness = NodeHarness.tenants(nodes: 1)
        let rules = ["$JS.API.SCHEDULE.>", "mail.bob.>"].compactMap { SubjectRule($0) }
        harness.reloadTenants(permissions: Permissions(publish: SubjectRules(allow: rules))) { _ in
        }
        let owner = harness.tenant("B")
        let bob = harness.tenant("bob")
        try addQueue(harness, owner)
        func status(_ client: TestClient, _ request: String, _ subject: String) -> UInt64? {
            harness.tenantRequest(
                client,
                "$JS.API.SCHEDULE." + request,
                settings("@daily", subject)
            )
            .number(of: "code")
        }
        #expect(status(owner, "CREATE.mail.other", "mail.a.x") == nil)
        #expect(status(bob, "CREATE.mail.own", "mail.a.x") == 403)
        for action in ["CREATE", "PAUSE", "RUN", "RESUME", "DELETE"] {
            #expect(status(bob, "\(action).mail.other", "mail.bob.x") == 403)
            #expect(status(bob, "\(action).mail.own", "mail.bob.x") == nil)
        }
    }

    @Test func `an export of one schedule does not open all subjects of its queue`() throws {
        let harness = NodeHarness.tenants(nodes: 1) {
            $0.share(.service, "$JS.API.SCHEDULE.CREATE.mail.b", as: "plan")
        }
        try addQueue(harness, harness.tenant("A"))
        let response = harness.tenantRequest(harness.tenant("B"), "plan", settings("@daily"))
        #expect(response.contains("schedules in another account"), "\(response)")
    }

    @Test(arguments: ["", "mail"])
    func `a promotion keeps one schedule and one run, even if the queue is behind`(
        stalled: String
    ) throws {
        let sites = LaggingStandby()
        let harness = sites.harness
        try sites.addQueue()
        sites.publish("$JS.API.SCHEDULE.CREATE.mail.tick", settings("@every 30s"))
        sites.follow()
        sites.passesOutlines = false
        sites.stalled = stalled
        #expect(harness.eventually(within: 31) { harness.messageCount("A/mail") == 2 })
        harness.run(for: .seconds(2))
        sites.promote()
        #expect(sites.queue?.jobs.waiting == 1)
        #expect(sites.queue?.schedules == 1)
        #expect(harness.eventually(within: 31) { sites.count("mail") == 3 })
    }

    @Test func `a queue that a promotion has skipped runs no replaced schedule`() throws {
        let sites = LaggingStandby()
        let harness = sites.harness
        try sites.addQueue()
        sites.publish("$JS.API.SCHEDULE.CREATE.mail.tick", settings("@every 10s"))
        #expect(harness.eventually(within: 12) { harness.messageCount("A/mail") == 2 })
        sites.follow()
        sites.passesOutlines = false
        sites.publish("$JS.API.SCHEDULE.PAUSE.mail.tick", "")
        harness.run(for: .seconds(12))
        #expect(sites.count("mail") == 3)
        try sites.forcePromotion()
        #expect(sites.queue?.schedules == 1)
        #expect(sites.queue?.jobs.waiting == 1)
        harness.tenantRequest(sites.standby, "$JS.API.SCHEDULE.RESUME.mail.tick")
        #expect(harness.eventually(within: 12) { sites.count("mail") == 3 })
    }

    @Test func `a promotion in the middle of a catch-up keeps the schedule`() throws {
        let sites = LaggingStandby()
        let harness = sites.harness
        try sites.addQueue()
        sites.publish("$JS.API.SCHEDULE.CREATE.mail.tick", settings("@every 1s"))
        sites.follow()
        sites.slowed = "mail"
        let body = String(repeating: "x", count: 20_000)
        for _ in 0..<100 {
            sites.publish("mail.a.x", body, header: "Wiber-Delay: 1h")
            // After a purge, as after a minute, a part no longer has the replaced messages.
            harness.tenantRequest(
                sites.primary,
                "$JS.API.STREAM.PURGE.mail",
                #"{"filter":"mail.none"}"#
            )
            harness.run(for: .milliseconds(400))
        }
        sites.promote()
        let list = harness.tenantRequest(sites.standby, "$JS.API.SCHEDULE.LIST.mail", "{}")
        #expect(list.contains("tick"))
    }

    @Test func `a schedule runs again once a clock that was far ahead is corrected`() throws {
        let harness = NodeHarness.queue()
        harness.machines[0].clockAhead = 31_536_000_000_000_000
        harness.run(for: .seconds(5))
        let wrong = try info(send(harness, "CREATE.mail.tick", settings("@every 30s")))
        harness.run(for: .seconds(5))
        harness.machines[0].clockAhead = 0
        harness.run(for: .seconds(70))
        let paused = try info(send(harness, "PAUSE.mail.tick"))
        #expect(paused.lastRun != nil)
        #expect(seconds(paused.lastRun) + 86_400 < seconds(wrong.nextRun))
    }
}
