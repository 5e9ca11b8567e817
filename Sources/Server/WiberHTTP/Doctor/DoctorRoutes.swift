import Hummingbird
import WiberAuth
import WiberBase
import WiberClientProtocols
import WiberCredentials
import WiberIdentity
import WiberJSON
import WiberJetStream
import WiberManagementAPI
import WiberNIO
import WiberNode
import WiberRemote
import WiberShardContext

/// The routes that say what needs attention, and how much of its disk and budgets a node uses.
struct DoctorRoutes: Sendable {
    private let host: ShardHost
    private let remotes: RemotePool
    private let consumers: Survey<ConsumerScan?>
    /// The consumers of the topics that this node leads.
    private let ownConsumers: Survey<ConsumerScan?>
    private let state: ConfigurationState
    private let settings: Survey<ConfigurationReport?>
    /// The same survey for scrapes, which get the last result and wait for no other node.
    private let scrapedSettings: Survey<ConfigurationReport?>
    private let backupAgeMax: UInt64?
    private let usage: Survey<[String: UsageReport?]>
    private let users: Survey<UserCensus>

    /// All readers share the surveys, so each request filters their results.
    ///
    /// Only an overseer or a user starts the survey of the nodes, which needs their tickets.
    init(
        host: ShardHost,
        remote: RemoteDocuments,
        remotes: RemotePool,
        configuration: ConfigurationRoutes,
        backupAgeMax: UInt64?
    ) {
        self.host = host
        self.remotes = remotes
        state = configuration.state
        settings = Survey { try? await configuration.report() }
        scrapedSettings = Survey(patience: .zero, reuse: .seconds(10), fallbackTime: .seconds(900))
        {
            try? await configuration.report()
        }
        self.backupAgeMax = backupAgeMax
        ownConsumers = Survey { try? await Self.scanOwnConsumers(host) }
        consumers = Survey { try? await Self.scanConsumers(host) }
        usage = Survey {
            await UserFindings.settled {
                (try? await Self.collectUsage(host, remote, remotes)) ?? [:]
            }
        }
        let cache = UserCensus.Cache()
        users = Survey {
            guard let applied = try? await host.appliedUsers() else { return UserCensus() }
            return cache.census(of: applied.policy, revision: applied.revision)
        }
    }

    func add(to router: APIRouter) {
        router.respond(to: API.monitoring.usage) { _ in
            .json(try await host.usage(with: remotes))
        }
        router.on(API.cluster.doctor) { call in
            try await diagnose(
                for: Caller.current,
                withChecklist: call.query("production") == "true"
            )
        }
    }

    /// The findings that this node knows, which asks the others only about their settings.
    ///
    /// The counts of the queues that it leads come from the same survey.
    func metrics() async throws -> [Metric] {
        let comparison = await scrapedSettings.result(after: state.changed)
        var compared: ConfigurationReport = comparison.flatMap(\.value) ?? ConfigurationReport()
        // Each node exports its own state, so an alert ends with that node's reload.
        compared.nodes.removeAll { $0.node != state.node }
        let census = await userCensus(of: nil, showsNames: false) ?? UserCensus()
        let scan = await ownConsumers.result()?.value
        let snapshot = try await host.scan { $0.healthSnapshot(of: nil, withNodeDetails: true) }
        let report = try UsageReport(json: await host.usage(with: remotes))
        return Diagnosis(
            snapshot,
            // A scan that is still running would count the topics of other nodes as unchecked.
            Diagnosis.Consumers(scan: scan ?? ConsumerScan()),
            .known([report.node: report]),
            configuration: compared,
            users: census,
            backupAgeMax: backupAgeMax
        ).metrics + (scan?.jobs.metrics(at: snapshot.clusterTime) ?? [])
    }

    private func diagnose(for caller: Caller, withChecklist: Bool) async throws -> DoctorReport {
        let isOverseer = caller.overseesCluster
        let account = isOverseer && !caller.isVisiting ? nil : caller.account
        if withChecklist, account != nil {
            throw APIFailure(
                .forbidden,
                "The production checklist covers all accounts. Log in as a user who oversees the"
                    + " cluster, and do not select an account."
            )
        }
        async let scanning = consumers.result()
        async let comparing = comparedSettings(isVisible: isOverseer)
        let reports = isOverseer ? await usage.result() : nil
        let scan = await scanning
        let queues = isOverseer ? [] : await mqttQueues(of: caller, scan?.value)
        var compared = await comparing
        // A reader may not list users.
        let census = await userCensus(of: account, showsNames: caller.user?.role != .reader)
        // The snapshot comes last, so that no wait makes it old.
        let snapshot = try await host.scan {
            $0.healthSnapshot(of: account, withNodeDetails: isOverseer)
        }
        if isOverseer {
            compared?.addGaps(
                among: snapshot.cluster.nodes.filter(\.isUp).map(\.id),
                usage: reports?.value ?? [:],
                hasUsers: census?.entries.isEmpty != true
            )
        }
        if census == nil { compared?.addGap(state.node, "Its users are still being checked.") }
        let permissions = caller.user?.permissions ?? Permissions()
        func may(_ endpoint: Endpoint) -> (TopicName) -> Bool {
            { permissions.isUnrestricted || permissions.mayPublish(to: endpoint.subject($0.name)) }
        }
        let visible = Diagnosis.Consumers(
            scan: scan?.value,
            age: scan.map { .now - $0.started } ?? .zero,
            isVisible: may(.consumerList),
            showsErrors: may(.jobList)
        )
        let diagnosis = Diagnosis(
            snapshot,
            visible,
            isOverseer ? reports.map { .known($0.value) } ?? .pending : .hidden,
            configuration: compared,
            users: census ?? UserCensus(),
            accountQueues: queues,
            backupAgeMax: backupAgeMax,
            reader: caller.ownAccount
        )
        var report = diagnosis.report
        guard withChecklist else { return report }
        let setups: [String: UsageReport.Setup] =
            reports?.value.compactMapValues { $0?.setup } ?? [:]
        let open = UnrestrictedUsers(host.authenticator.policy, census, shownTo: caller.user?.role)
        report.checklist =
            ProductionCheck(
                snapshot: snapshot,
                consumers: visible,
                setups: setups,
                users: open,
                findings: diagnosis.all,
                hasBackupAgeMax: backupAgeMax != nil
            ).results
        return report
    }

    /// The part of the nodes' reports that concerns the sessions of the caller's account.
    private func mqttQueues(
        of caller: Caller,
        _ scan: ConsumerScan?
    ) async -> [UsageReport.MQTTQueue] {
        guard caller.user != nil, scan?.mqttAccounts.contains(caller.account) == true,
            let reports = await usage.result()?.value
        else { return [] }
        return reports.values.flatMap { $0?.mqttQueues ?? [] }
            .filter { $0.account == caller.account.description }
    }

    private func comparedSettings(isVisible: Bool) async -> ConfigurationReport? {
        guard isVisible else { return ConfigurationReport() }
        return await settings.result(after: state.changed)?.value
    }

    /// The stored users of one account, or of all; `nil` while their survey runs.
    private func userCensus(of account: AccountName?, showsNames: Bool) async -> UserCensus? {
        let policy = host.authenticator.policy
        // A node that is catching up must not call a root key unused.
        if policy.stored.isEmpty, policy.isCatchingUp { return UserCensus() }
        var census = policy.stored.isEmpty ? UserCensus(policy) : await users.result()?.value
        if policy.isCatchingUp { census?.unusedRootKeys = [] }
        return census?.narrowed(to: account, showsNames: showsNames)
    }

    private static func scanConsumers(_ host: ShardHost) async throws -> ConsumerScan {
        let snapshot = try await host.scan { $0.healthSnapshot(of: nil, withNodeDetails: false) }
        let topics = snapshot.topics.filter {
            $0.consumers > 0 && $0.hasLeader && !ConsumerFindings.isExempt($0.name)
        }
        var scan = await ConsumerScan.run(topics.map { ($0.name, $0.consumers) }, send: host.ask)
        scan.jobs = await QueueScan.run(in: snapshot, chosen: { _ in true }, send: host.ask)
        scan.standbys = await standbys(among: snapshot.topics, host)
        let sessions = snapshot.topics.filter { $0.kind == .mqtt && $0.consumers > 0 }
        scan.mqttAccounts = Set(sessions.map(\.name.account))
        return scan
    }

    private static func scanOwnConsumers(_ host: ShardHost) async throws -> ConsumerScan {
        var (scan, next) = (ConsumerScan(), Optional(LoadSlice.Position.start))
        while let start = next {
            let slice = try await host.inspect { LoadReader($0).explainedConsumers(from: start) }
            for (topic, json) in slice.consumers { scan.add([json], of: topic) }
            next = slice.next
        }
        let snapshot = try await host.scan { $0.healthSnapshot(of: nil, withNodeDetails: false) }
        let others: [HealthSnapshot.Topic] = snapshot.topics.filter {
            $0.consumers > 0 && !$0.isLedHere
        }
        scan.partialAccounts = Set(others.map(\.name.account))
        scan.jobs = await QueueScan.run(in: snapshot, chosen: \.isLedHere, send: host.ask)
        scan.standbys = await standbys(among: snapshot.topics.filter(\.isLedHere), host)
        return scan
    }

    private static func standbys(
        among topics: [HealthSnapshot.Topic],
        _ host: ShardHost
    ) async -> [AccountName: StandbyStatus?] {
        var standbys: [AccountName: StandbyStatus?] = [:]
        for topic in topics where topic.standby == .supervisor && topic.hasLeader {
            let request = AdminCommand.jetStream(
                subject: Endpoint.streamInfo.path(topic.name.name),
                payload: []
            )
            var status: StandbyStatus?
            if case .message(let json)? = try? await host.administer(
                request,
                in: topic.name.account
            ) {
                status = try? StandbyStatus.field.decode(json)
            }
            standbys.updateValue(status, forKey: topic.name.account)
        }
        return standbys
    }

    private static func collectUsage(
        _ host: ShardHost,
        _ remote: RemoteDocuments,
        _ remotes: RemotePool
    ) async throws -> [String: UsageReport?] {
        let cluster = try await host.scan { $0.healthSnapshot(of: nil, withNodeDetails: false) }
            .cluster
        let own = try await host.usage(with: remotes)
        return await withTaskGroup(of: (String, [UInt8]?).self) { group in
            for name in cluster.nodes.filter(\.isUp).map(\.id) {
                group.addTask {
                    (
                        name,
                        name == cluster.node
                            ? own
                            : await remote.document(API.monitoring.usage.row.path, from: name)
                    )
                }
            }
            return await group.reduce(into: [:]) { reports, answer in
                let report = answer.1.flatMap { try? UsageReport(json: $0) }
                reports.updateValue(report, forKey: answer.0)
            }
        }
    }
}

extension ShardHost {
    /// Sends a JetStream request in an account.
    fileprivate func ask(
        _ account: AccountName,
        _ subject: String,
        _ payload: [UInt8]
    ) async throws -> AdminOutcome {
        try await administer(.jetStream(subject: subject, payload: payload), in: account)
    }

    /// Returns the shard's document for `/api/usage`, with the facts that only the host knows.
    fileprivate func usage(with remotes: RemotePool) async throws -> [UInt8] {
        let usage = try await scan { $0.usageJSON() }
        let problems = authenticator.providers.problems
        guard var document = JSONObject(usage) else { return usage }
        document["setup"] = UsageReport.Setup(tls.settings, authenticator.policy).json
        if authenticator.policy.source == .leftOpen { document["left_open"] = Array("true".utf8) }
        let providers = problems.map {
            UsageReport.Provider(issuer: $0.issuer, reason: $0.reason, hasKeys: $0.hasKeys)
        }
        if !providers.isEmpty { document["unreachable_providers"] = providers.json }
        let unusable = remotes.unusable.map(UsageReport.UnusableRemote.init(name:reason:))
        if !unusable.isEmpty { document["unusable_remotes"] = unusable.json }
        return document.bytes
    }
}
