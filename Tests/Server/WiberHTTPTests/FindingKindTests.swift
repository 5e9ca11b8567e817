import Testing
import WiberAuth
import WiberBase
import WiberClientProtocols
import WiberJetStream
import WiberManagementAPI
import WiberMeta
import WiberNode
import WiberNodeClient
import WiberPeerProtocol
import WiberShardContext
import WiberTime

@testable import WiberHTTP

@Suite("Each kind of finding, its consequences and its silence")
struct FindingKindTests {
    private static let second: UInt64 = 1_000_000_000
    private static let now = Timestamp(1_000_000 * second)

    @Test(arguments: [true, false])
    func `a reader who may list jobs learns why one is handed back`(mayList: Bool) {
        var situation = Situation()
        situation.causeQueueProblem(.workersBlocked)
        situation.scan.jobs.queues["orders"]?.releaseReason = "HTTP 429"
        let consumers = Diagnosis.Consumers(scan: situation.scan, showsErrors: { _ in mayList })
        let found = QueueFindings.all(in: situation.state, consumers)
        #expect(found.map { $0.text().cause.contains("HTTP 429") } == [mayList])
    }

    /// A healthy cluster with the topic `orders`, for a test to break.
    private struct Situation {
        let make = DoctorTests()
        var state: HealthSnapshot
        var scan = ConsumerScan()
        var usage: [String: UsageReport?] = [:]
        var users = UserCensus()
        var backupAgeMax: UInt64?
        var settings = ConfigurationReport()

        init() {
            state = make.snapshot([make.topic("orders")])
            state.clusterTime = FindingKindTests.now
        }

        var orders: HealthSnapshot.Topic {
            get { state.topics[0] }
            set { state.topics[0] = newValue }
        }

        var diagnosis: Diagnosis {
            Diagnosis(
                state,
                .init(scan: scan),
                .known(usage),
                configuration: settings,
                users: users,
                backupAgeMax: backupAgeMax
            )
        }

        var kinds: [String] { make.kinds(diagnosis) }

        mutating func addConsumer(_ activity: String, _ more: String = "") {
            let rest = #""config":{"durable_name":"c","metadata":{"wiber.dlq":"orders"}}"# + more
            scan.add([make.consumer(activity, rest)], of: "orders")
        }

        mutating func report(
            disk: String = "",
            budgets: String = "",
            hubsDisconnected: Int = 0,
            busyPercent: Int = 0,
            topicsAhead: Int = 0,
            _ more: String = ""
        ) throws {
            usage["n1"] = try UsageReport(
                json: """
                    {"node":"n1","disk":{\(disk)"total_bytes":null,"free_bytes":null,
                    "data_bytes":1},"budgets":[\(budgets)],\(more)
                    "setup":\(String(decoding: UsageReport.Setup().json, as: UTF8.self)),
                    "hubs_disconnected":\(hubsDisconnected),"loop_busy_percent":\(busyPercent),
                    "topics_ahead":\(topicsAhead),
                    "corruption":{"found":0,"repairing":0,"impaired_replicas":0,"diverged_replicas":0}}
                    """
            )
        }

        mutating func follow(lag: UInt64, problem: String = "") {
            var status = StandbyStatus()
            (status.now, status.problem) = (FindingKindTests.now, problem)
            status.completeUntil = Timestamp(FindingKindTests.now.rawValue - lag * second)
            (orders.standby, scan.standbys[.global]) = (.supervisor, status)
        }

        mutating func causeDrift(_ kind: Finding.Kind) {
            var status = ConfigurationStatus(node: "n2")
            status.isEdited = kind == .reloadPending
            if kind == .reloadRefused { status.refusal = "The file is invalid." }
            if kind == .restartPending { status.needsRestart = ["clock"] }
            settings.nodes = [status]
            if kind == .configurationDiffers { settings.differences = [.init(node: "n3")] }
            if kind == .settingsUnchecked {
                settings.notCompared = [.init(node: "n3", problem: "It is old.")]
            }
        }

        mutating func setRole(_ change: (inout AccountRole) -> Void) {
            change(&state.roles[.global, default: AccountRole(site: 1)])
        }

        mutating func copy(_ change: (inout OriginStatus) -> Void) {
            var origin = OriginStatus(key: 1)
            change(&origin)
            orders.origins = [("east", origin)]
        }

        mutating func silence(_ kind: ByteString, node: ByteString = "", seconds: UInt64) {
            var scope = Silence.Scope(kind: kind)
            scope.node = node
            let until = Timestamp(FindingKindTests.now.rawValue + seconds * second)
            var meta = MetaState()
            _ = meta.apply(.note(.silence(Silence(scope, created: .zero, until: until))), at: .zero)
            state.notes = meta.notes
        }

        mutating func makeQueue(dead: UInt64 = 0, missed: [(name: String, time: Timestamp)] = []) {
            orders.kind = .queue
            orders.isJobQueue = true
            var info = QueueInfo()
            info.jobs.dead = dead
            scan.jobs.queues["orders"] = QueueScan.Queue(info: info, missed: missed)
        }

        mutating func makeIncompleteQueue() {
            makeQueue()
            scan.jobs.queues["orders"] = QueueScan.Queue(lacksConsumer: true)
        }

        mutating func causeQueueProblem(_ kind: Finding.Kind) {
            makeQueue()
            var info = QueueInfo()
            info.jobs.waiting = 40
            info.isPaused = kind == .queuePaused
            if kind == .noWorkers { info.noWorkerSince = FindingKindTests.now }
            if kind == .workersBlocked { info.blockedSince = FindingKindTests.now }
            if kind == .jobsFailing { info.failingAttempts = 12 }
            if kind == .deadJobsExpiring { info.deadDeletion = FindingKindTests.now }
            if kind == .workflowsStuck { info.stuckWorkflows = 2 }
            if kind == .workersSilent { info.silentSince = FindingKindTests.now }
            scan.jobs.queues["orders"]?.info = info
        }

        mutating func causeUserProblem(_ kind: Finding.Kind) throws {
            var account = Account(try #require(AccountName("shop")))
            if kind == .usersNearLimit { account.limits.users = 1 }
            let name: String = kind == .usersShadowed ? "till" : "root"
            let configured = [User(name: name, proof: .none)]
            var policy = AccessPolicy(users: kind == .usersDisabled ? nil : configured)
            if kind != .usersOrphaned { policy.accounts = AccountTable([account]) }
            policy.stored.insert(
                StoredUser(name: "till", account: account.name, credentials: .nkey("U"))
            )
            users = UserCensus(policy)
            guard kind == .usersBehind else { return }
            try report(#""users_revision":2,"#)
            usage["n2"] = try make.usage("ttl_memory", percent: 0)
        }

        private mutating func causeRootKeyProblem(_ kind: Finding.Kind) {
            var policy = AccessPolicy(users: [])
            policy.rootKeys = RootKeys(kind == .rootKeyUnused ? [[1], [2]] : [[2]]) { key, _ in key
            }
            var user = StoredUser(name: "till", credentials: .passwords([]))
            user.accessKeys = [
                StoredAccessKey(id: "A", salt: [], rootKey: RootKeys.ID(rawValue: 1))
            ]
            policy.stored.insert(user)
            users = UserCensus(policy)
        }

        private mutating func ageCertificate(_ kind: Finding.Kind) {
            let expiry = CertificateExpiry(seconds: 86_400, kind: .own, ports: [])
            state.cluster.nodes[0].certificate =
                (expiry, kind == .certificateExpired ? .expired : .expiring)
        }

        private mutating func reportOtherTimeZones() throws {
            try report(#""time_zone_rules":"2025b","#)
            usage["n2"] = usage["n1"]
            try report(#""time_zone_rules":"2026a","#)
        }

        private mutating func holdBacklog() {
            addConsumer(#""trend":"growing","ack_rate":1.000,"held_by_rate":999"#)
        }

        private mutating func exhaustRetryMemory() {
            addConsumer(#""is_stuck":false"#, #","wiber_retries_lack_memory":true"#)
        }

        private static let reportedFields: [Finding.Kind: String] = [
            .nodeRolledBack:
                #""rollback":{"catching_up":true,"awaited_nodes":["n3"],"lone_topic_count":0,"lone_topics":[]},"#,
            .openToAnyone: #""left_open":true,"#,
            .leafOversized: #""leaf_oversized":2,"#,
            .remoteUnusable: #""unusable_remotes":[{"name":"west","reason":"It is missing."}],"#,
            .mqttDropped: #""mqtt_dropped":[{"account":"$G","subject":"a.b","age_ms":5}],"#,
            .mqttQueueLarge:
                #""mqtt_queues":[{"account":"$G","consumer":"session_1","owner":"a b","messages":9,"#
                + #""bytes":900,"free_bytes":2000,"full":false}],"#,
            .providerUnreachable:
                #""unreachable_providers":[{"issuer":"https://a","reason":"it is down","has_keys":true}],"#,
        ]

        /// The switch is exhaustive, so a new kind needs a case here.
        mutating func cause(_ kind: Finding.Kind) throws {
            switch kind {
            case .noQuorum: state.quorum = .electing
            case .nodeDown: state.cluster.nodes[2].state = "dead"
            case .diskHung: state.cluster.nodes[0].exhaustedBudgets = BudgetSet(.diskResponse)
            case .diskFull: state.cluster.nodes[0].exhaustedBudgets = BudgetSet(.diskSpace)
            case .budgetExhausted: state.cluster.nodes[0].exhaustedBudgets = BudgetSet(.topics)
            case .corruption: usage["n1"] = try make.usage("ttl_memory", percent: 0, impaired: 1)
            case .topicLost: orders.availability = .lost
            case .topicLeaderless: orders.availability = .leaderless
            case .topicUnderReplicated: orders.availability = .lagging
            case .topicRefusing: orders.trouble.refusal = .init(.accountFull, at: state.clusterTime)
            case .archiveUnreadable: orders.trouble.archiveProblem = "It is gone. Look for it."
            case .certificateExpired, .certificateExpiring: ageCertificate(kind)
            case .standbyStopped: follow(lag: 20, problem: "The primary does not answer. Promote.")
            case .standbyLagging: follow(lag: 90)
            case .standbyOrphaned: orders.standby = .orphan
            case .configurationDiffers, .settingsUnchecked: causeDrift(kind)
            case .reloadRefused, .reloadPending, .restartPending: causeDrift(kind)
            case .accountClosed: setRole { $0.state = .closed }
            case .failoverUnfinished: setRole { $0.state = .promoting }
            case .oldPrimaryOpen: setRole { $0.owesNotice = true }
            case .messagesSaved: orders.standby = .saved
            case .topicSingleReplica: orders.replicas = 1
            case .restoreUnfinished: orders.isRestoring = true
            case .topicInert: orders.standby = .parked
            case .copyStopped: copy { $0.problem = .missing }
            case .copyLagging: copy { $0.lag = 20_000 }
            case .messagesExpired: addConsumer(#""outcomes":{"deleted":7},"last_expired_ms":5"#)
            case .messagesGivenUp: addConsumer(#""outcomes":{"given_up":7},"last_given_up_ms":5"#)
            case .jobsUnmatched: orders.trouble.unmatched = 3
            case .deadLettersBlocked: addConsumer("", #","wiber_condition":"dead_letters_blocked""#)
            case .deadLetters: addConsumer("", #","wiber_dead_letters":{"copied":3}"#)
            case .consumerStuck: addConsumer(#""is_stuck":true"#)
            case .keysFull: addConsumer(#""is_stuck":false"#, #","wiber_unscheduled":5"#)
            case .keysMissing: addConsumer(#""is_stuck":false"#, #","wiber_keyless":5"#)
            case .backlogGrowing: addConsumer(#""trend":"growing","ack_rate":5.000"#)
            case .backlogSlow: addConsumer(#""trend":"shrinking","ack_rate":1.000"#)
            case .backlogHeld: holdBacklog()
            case .retriesFull: exhaustRetryMemory()
            case .queueIncomplete: makeIncompleteQueue()
            case .runsMissed: makeQueue(missed: [("nightly", FindingKindTests.now)])
            case .noWorkers, .workersBlocked, .workersSilent, .queuePaused, .jobsFailing,
                .deadJobsExpiring, .workflowsStuck:
                causeQueueProblem(kind)
            case .jobsDead: makeQueue(dead: 2)
            case .deadQueueMissing, .movesBlocked, .moveTaskFailed, .deadQueueJobs:
                DeadQueueFindingTests.cause(kind, in: &state, &scan)
            case .zoneMajority: (state.criticalZone, state.zoneCount) = ("a", 3)
            case .backupOld: backupAgeMax = second
            case .archiveBehind: orders.lateArchive = .init(objects: 0, bytes: 0, end: .zero)
            case .hubDisconnected: try report(hubsDisconnected: 1)
            case .leafOversized, .remoteUnusable, .mqttDropped, .mqttQueueLarge,
                .providerUnreachable, .nodeRolledBack, .openToAnyone:
                try report(try #require(Self.reportedFields[kind]))
            case .usersBehind, .usersDisabled, .usersOrphaned, .usersShadowed, .usersNearLimit:
                try causeUserProblem(kind)
            case .rootKeyMissing, .rootKeyUnused: causeRootKeyProblem(kind)
            case .timeZonesDiffer: try reportOtherTimeZones()
            case .topicsAhead: try report(topicsAhead: 1)
            case .clockWrong: state.cluster.nodes[1].clock = .outlier
            case .diskSlow: try report(disk: #""sync_ms":700,"#)
            case .loopBusy: try report(busyPercent: 70)
            case .diskLow: usage["n1"] = try make.usage("disk_reserve", percent: 95)
            case .memoryLow: try report(#""memory":{"total_bytes":1,"needed_bytes":2},"#)
            case .budgetLow: usage["n1"] = try make.usage("ttl_memory", percent: 95)
            case .consumersUnchecked: scan.add(nil, of: "orders")
            case .nodeUnchecked: usage.updateValue(nil, forKey: "n2")
            }
        }
    }

    private func level(of kind: Finding.Kind, in diagnosis: Diagnosis) -> Double? {
        diagnosis.metrics.first {
            $0.name == "wiber_finding_severity" && $0.labels[0].1 == kind.rawValue
        }?.value
    }

    @Test func `the report has the versions of the time zone rules, and their nodes`() throws {
        var situation = Situation()
        try situation.cause(.timeZonesDiffer)
        let report = situation.diagnosis.report
        #expect(report.timeZoneRules == ["2026a", "2025b"])
        #expect(report.findings.first?.cause.hasSuffix("2026a on n1; 2025b on n2.") == true)
    }

    @Test func `no finding advises giving up a node that a rolled-back node awaits`() throws {
        var situation = Situation()
        for kind in [Finding.Kind.noQuorum, .nodeDown, .nodeRolledBack] {
            try situation.cause(kind)
        }
        let findings = situation.diagnosis.findings
        #expect(findings.map(\.kind) == [.nodeRolledBack, .noQuorum, .nodeDown])
        #expect(findings.dropFirst().allSatisfy { $0.text().remedy.contains("Do not") })
        #expect(!findings.contains { $0.text().remedy.contains("replace-node") })
    }

    @Test(arguments: Finding.Kind.allCases)
    func `a fault raises its finding and its metric, and nothing else`(kind: Finding.Kind) throws {
        var situation = Situation()
        #expect(situation.kinds.isEmpty && level(of: kind, in: situation.diagnosis) == 0)
        try situation.cause(kind)
        let diagnosis = situation.diagnosis
        #expect(diagnosis.findings.map(\.kind) == [kind])
        #expect(level(of: kind, in: diagnosis) ?? 0 > 0)
        let text = try #require(diagnosis.findings.first).text()
        #expect(
            !text.title.hasSuffix(".") && text.cause.hasSuffix(".") && text.remedy.hasSuffix(".")
        )
    }

    @Test(
        arguments: [
            (#""held_by_rate":999,"trend":"shrinking","ack_rate":1.000"#, ["notice backlog_held"]),
            (#""held_by_rate":500,"trend":"shrinking","ack_rate":1.000"#, ["warning backlog_slow"]),
            (#""held_by_rate":999,"trend":"shrinking","ack_rate":100.000"#, []),
            (#""held_by_pause":1"#, ["notice backlog_held"]),
            (#""held_by_retry":1000"#, ["notice backlog_held"]),
            (#""held_by_retry":1"#, []),
        ] as [(String, [String])]
    )
    func `only the backlog that waits for workers is a fault`(activity: String, kinds: [String]) {
        var situation = Situation()
        situation.addConsumer(activity)
        #expect(situation.kinds == kinds)
    }

    @Test(arguments: [true, false], [true, false])
    func `a live node that was not compared is not healthy`(isNew: Bool, hasUsers: Bool) {
        var situation = Situation()
        if !isNew { situation.settings.nodes = [ConfigurationStatus(node: "n2")] }
        situation.settings.addGaps(among: ["n2"], usage: [:], hasUsers: hasUsers)
        #expect(situation.diagnosis.status == (isNew || hasUsers ? "degraded" : "healthy"))
    }

    @Test func `dead jobs and old missed runs leave a cluster healthy`() {
        var situation = Situation()
        let past = Timestamp(Self.now.rawValue - 3_600 * Self.second)
        situation.makeQueue(dead: 2, missed: [("nightly", past), ("old", .zero)])
        // The topic's count includes the delayed jobs.
        situation.orders.messages = 1_000_002
        let source =
            #""wiber_dead_letters":{"copied":2},"config":{"metadata":{"wiber.dlq":"orders"}}"#
        let consumer = situation.make.consumer("", source)
        situation.scan.add([consumer], of: "orders")
        #expect(situation.kinds == ["notice runs_missed", "notice jobs_dead"])
        #expect(situation.diagnosis.status == "healthy")
        let text = situation.diagnosis.findings.last?.text()
        #expect(text?.title == "Queue orders has 2 dead jobs")
        #expect(text?.remedy.contains("`wiber job cancel orders --state dead`") == true)
    }

    @Test func `a queue without workers explains its stuck consumer, and labels its metric`() throws
    {
        var situation = Situation()
        try situation.cause(.consumerStuck)
        try situation.cause(.noWorkers)
        #expect(situation.kinds == ["warning no_workers"])
        let line = #"wiber_finding{kind="no_workers",severity="warning",topic="orders"} 1"#
        #expect(MetricsText.render(situation.diagnosis.metrics).contains(line))
    }

    @Test func `a node that lacks some consumers blames none for dead letters`() {
        var situation = Situation()
        situation.state.topics.append(situation.make.topic("failed"))
        let settings =
            #""wiber_dead_letters":{"copied":3},"config":{"metadata":{"wiber.dlq":"failed"}}"#
        situation.scan.add([situation.make.consumer(pending: 0, "", settings)], of: "orders")
        func hasSeries(_ labels: String) -> Bool {
            MetricsText.render(situation.diagnosis.metrics)
                .contains(#"wiber_finding{kind="dead_letters",severity="warning",\#(labels)} 1"#)
        }
        #expect(hasSeries(#"topic="orders",consumer="c""#))
        situation.scan.partialAccounts = [.global]
        #expect(hasSeries(#"topic="failed""#))

        // The doctor sees all consumers, so an operator may silence the one that it names.
        var scope = Silence.Scope(kind: "dead_letters")
        (scope.topic, scope.consumer) = ("orders", "c")
        #expect(situation.diagnosis.all.map { $0.isCovered(by: scope) } == [true])
        scope.consumer = "other"
        #expect(situation.diagnosis.all.map { $0.isCovered(by: scope) } == [false])
    }

    @Test func `the advice for a full queue names the commands for queues`() throws {
        var situation = Situation()
        situation.makeQueue()
        situation.orders.trouble.refusal = .init(.quotaOfMessages, at: Self.now)
        let remedy = try #require(situation.diagnosis.findings.first).text().remedy
        #expect(remedy.contains("`wiber job cancel`") && !remedy.contains("purge"))
    }

    @Test func `a queue that is being created is not incomplete`() throws {
        var situation = Situation()
        try situation.cause(.queueIncomplete)
        situation.orders.created = Self.now
        #expect(situation.kinds.isEmpty)
    }

    @Test func `a queue has metrics for its counts and its oldest job`() async {
        var situation = Situation()
        situation.makeQueue()
        var info = QueueInfo()
        info.jobs.retrying = 4
        info.jobs.blocked = 7
        (info.workers, info.isPaused) = (3, true)
        info.oldest = Timestamp(Self.now.rawValue - 90 * Self.second)
        let reply = QueueInfo.table.encode(info)
        // Other tests can keep the scan's task from starting for a minute.
        let scan = await QueueScan.run(
            in: situation.state,
            chosen: \.hasLeader,
            timeMax: .seconds(3_600)
        ) { _, subject, _ in
            #expect(subject == "QUEUE.INFO.orders")
            return .message(reply)
        }
        let metrics = scan.metrics(at: Self.now)
        #expect(metrics.map(\.value) == [0, 0, 0, 4, 0, 0, 7, 90, 3, 1, 0])
        let line = #"wiber_queue_jobs{queue="orders",state="retrying"} 4"#
        #expect(MetricsText.render(metrics).contains(line))
    }

    @Test func `a stuck workflow is named only to a user who may list the jobs`() async throws {
        var situation = Situation()
        situation.makeQueue()
        var info = QueueInfo()
        info.stuckWorkflows = 2
        info.jobs.blocked = 9
        var job = JobStatus()
        (job.id, job.step, job.lastError) = ("mail-3", 3, "mailbox full")
        var workflow = WorkflowStatus()
        (workflow.name, workflow.key, workflow.failed) = ("order 17", "acme", [job])
        workflow.jobs.dead = 1
        var page = WorkflowPage()
        page.workflows = [workflow]
        let (counts, list) = (QueueInfo.table.encode(info), WorkflowPage.table.encode(page))
        situation.scan.jobs = await QueueScan.run(
            in: situation.state,
            chosen: \.hasLeader,
            timeMax: .seconds(3_600)
        ) { _, subject, _ in .message(subject == "JOB.LIST.orders" ? list : counts) }
        let metrics = MetricsText.render(situation.scan.jobs.metrics(at: Self.now))
        #expect(metrics.contains(#"wiber_queue_stuck_workflows{queue="orders"} 2"#))

        var consumers = Diagnosis.Consumers(scan: situation.scan)
        let findings = QueueFindings.all(in: situation.state, consumers)
        #expect(findings.map(\.kind) == [.workflowsStuck])
        let shown = try #require(findings.first).text()
        #expect(shown.cause.contains(#""order 17" has the dead job "mail-3" in step 3"#))
        #expect(shown.remedy.contains("`wiber workflow retry orders 'order 17' --key acme`"))

        consumers.showsErrors = { _ in false }
        let hidden = try #require(QueueFindings.all(in: situation.state, consumers).first).text()
        #expect(!(hidden.cause + hidden.remedy).contains("order 17"))
        #expect(hidden.remedy.contains("`wiber workflow ls orders --state stuck`"))
    }

    @Test func `too little memory names the largest budget`() throws {
        var situation = Situation()
        let budgets = [("ttl_memory", 1), ("dedup_memory", 2), ("disk_quota", 3)].map {
            #"{"name":"\#($0.0)","unit":"bytes","used":0,"cached":0,"limit":\#($0.1 << 20),"exhausted":false}"#
        }
        try situation.report(
            budgets: budgets.joined(separator: ","),
            #""memory":{"total_bytes":1,"needed_bytes":2},"#
        )
        let text = try #require(situation.diagnosis.findings.first).text()
        #expect(text.remedy.contains("The largest is dedup_memory, with 2 MiB."))
    }

    @Test func `one replica is named in a cluster, which stays healthy`() throws {
        var situation = Situation()
        try situation.cause(.topicSingleReplica)
        #expect(
            situation.diagnosis.summary == "Healthy: 3 of 3 nodes up, 1 topic with one replica."
        )
        situation.state.cluster.nodes.removeLast(2)
        #expect(situation.kinds.isEmpty)
    }

    @Test func `a former primary is healthy only while it follows`() throws {
        var situation = Situation()
        try situation.cause(.accountClosed)
        #expect(situation.diagnosis.status == "degraded")
        situation.setRole { $0.state = .standby }
        situation.setRole { $0.isDemoted = true }
        #expect(situation.diagnosis.status == "degraded")
        situation.follow(lag: 1)
        #expect(situation.diagnosis.status == "healthy")
    }

    @Test func `a dead node is one finding, whose silence leaves an outage in the list`() throws {
        var situation = Situation()
        try situation.cause(.nodeDown)
        situation.state.topics.append(situation.make.topic("single", .leaderless))
        situation.orders.availability = .lagging
        for index in 0..<2 { situation.state.topics[index].downNodes = ["n3"] }
        #expect(situation.kinds == ["critical node_down"])
        let json = String(decoding: situation.diagnosis.report.json, as: UTF8.self)
        #expect(
            json.contains("1 topic without a leader (single), 1 topic under-replicated (orders).")
        )
        situation.silence("node_down", node: "n2", seconds: 60)
        #expect(situation.kinds == ["critical node_down"])
        situation.silence("node_down", node: "n3", seconds: 60)
        #expect(situation.kinds == ["critical topic_leaderless"])
        #expect(level(of: .nodeDown, in: situation.diagnosis) == 0)
        #expect(situation.diagnosis.summary.hasSuffix("1 silenced finding."))
        situation.silence("node_down", node: "n3", seconds: 0)
        #expect(situation.kinds == ["critical node_down"])
    }

    @Test func `a silence does not make a cluster healthy`() throws {
        var situation = Situation()
        try situation.cause(.consumerStuck)
        situation.silence("consumer_stuck", seconds: 60)
        #expect(situation.kinds.isEmpty && situation.diagnosis.status == "degraded")
    }

    @Test func `the workers are not blamed for a lost object`() throws {
        var situation = Situation()
        for kind in [Finding.Kind.consumerStuck, .archiveUnreadable] { try situation.cause(kind) }
        #expect(situation.kinds == ["critical archive_unreadable"])
    }

    @Test(arguments: [(60, "warning"), (3_600, "notice"), (90_000, nil)] as [(Int, String?)])
    func `a loss fades, unless the jobs still wait in their queue`(age: Int, severity: String?) {
        var situation = Situation()
        situation.addConsumer(
            #""outcomes":{"given_up":7},"given_up_kept":7,"last_given_up_ms":\#(age * 1_000)"#
        )
        #expect(situation.kinds.first == severity.map { "\($0) messages_given_up" })
        situation.orders.awaitsAcknowledgements = true
        #expect(situation.kinds == ["warning messages_given_up"])
    }

    @Test func `the advice for one account does not stop the standbys of the others`() throws {
        var situation = Situation()
        let account = try #require(AccountName("shop"))
        situation.state.roles[account, default: AccountRole(site: 1)].owesNotice = true
        let text = String(decoding: situation.diagnosis.report.json, as: UTF8.self)
        #expect(text.contains("`wiber standby stop --account shop`"))
    }

    @Test(arguments: Finding.Kind.allCases)
    func `no advice acts in the account of a reader from another one`(kind: Finding.Kind) throws {
        var situation = Situation()
        try situation.cause(kind)
        let reader: AccountName = try #require(AccountName("overseers"))
        for finding in situation.diagnosis.all where finding.topic != nil || finding.account != nil
        {
            let entry: DoctorReport.Finding = finding.entry(for: reader)
            for rest in (entry.cause + entry.remedy).split(separator: "`wiber ").dropFirst() {
                let words: [Substring] = rest.prefix { $0 != "`" }.split(separator: " ")
                let isGeneral: Bool = ["backup", "cluster", "config", "data"].contains(words[0])
                #expect(words.count { $0 == "--account" } == (isGeneral ? 0 : 1), "\(words)")
            }
        }
    }

    @Test func `a few bad publishes are no warning`() throws {
        var situation = Situation()
        situation.orders.trouble.refusal = .init(.wrongTopic, at: Self.now)
        #expect(situation.kinds.isEmpty)
        situation.orders.trouble.refusal = .init(.overSizeLimit, at: Self.now)
        #expect(situation.kinds == ["notice topic_refusing"])
        situation.orders.trouble.refusal?.streak = 10
        #expect(situation.kinds == ["warning topic_refusing"])
    }

    @Test(arguments: [
        (#""outcomes":{"terminated":50},"ack_rate":0.000,"done_rate":2.000"#, "messages_given_up"),
        (#""trend":"growing","oldest_unacked":{"age_ms":130000}"#, "backlog_growing"),
    ])
    func `workers that finish nothing are reported`(activity: String, kind: String) {
        var situation = Situation()
        situation.addConsumer(activity)
        #expect(situation.kinds == ["warning \(kind)"])
    }

    @Test func `the doctor names the command that makes a backup`() {
        var situation = Situation()
        situation.backupAgeMax = Self.second
        let text = String(decoding: situation.diagnosis.report.json, as: UTF8.self)
        #expect(text.contains("wiber backup --all"))
    }

    @Test func `a backup of the account or of all accounts ends the finding`() {
        for account in [AccountName.global, .system, nil] {
            var (situation, meta) = (Situation(), MetaState())
            _ = meta.apply(.note(.backup(account, at: Self.now)), at: .zero)
            (situation.state.notes, situation.backupAgeMax) = (meta.notes, Self.second)
            #expect(situation.kinds == (account == .system ? ["warning backup_old"] : []))
        }
    }
}
