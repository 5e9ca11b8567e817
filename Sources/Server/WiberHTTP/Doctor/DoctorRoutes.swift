import Hummingbird
import WiberAdminClient
import WiberAuth
import WiberBase
import WiberClientProtocols
import WiberCredentials
import WiberIdentity
import WiberJSON
import WiberJetStream
import WiberNIO
import WiberNode
import WiberShardContext

/// The routes that say what needs attention, and how much of its disk and budgets a node uses.
struct DoctorRoutes: Sendable {
    private let host: ShardHost
    private let consumers: Survey<ConsumerScan?>
    /// The consumers of the topics that this node leads.
    private let ownConsumers: Survey<ConsumerScan?>
    private let backupAgeMax: UInt64?
    private let usage: Survey<[String: UsageReport?]>

    /// All readers share the surveys, so each request filters their results.
    ///
    /// Only an overseer starts the survey of the nodes, which gets its tickets as that caller.
    init(host: ShardHost, remote: RemoteDocuments, backupAgeMax: UInt64?) {
        self.host = host
        self.backupAgeMax = backupAgeMax
        ownConsumers = Survey { try? await Self.scanOwnConsumers(host) }
        consumers = Survey { try? await Self.scanConsumers(host) }
        usage = Survey { (try? await Self.collectUsage(host, remote)) ?? [:] }
    }

    func add(to router: Router<BasicRequestContext>) {
        router.get("/api/usage") { _, _ in
            Response.json(host.completed(try await host.inspect { $0.usageJSON() }))
        }
        router.get("/api/doctor") { _, _ in Response.json(try await diagnose(for: Caller.current)) }
    }

    /// The findings that this node knows without asking others, which together export all.
    func metrics() async throws -> [Metric] {
        let scan = await ownConsumers.result()?.value
        let (snapshot, usage) = try await host.inspect {
            ($0.healthSnapshot(of: nil, withNodeDetails: true), $0.usageJSON())
        }
        let report = try UsageReport(json: String(decoding: host.completed(usage), as: UTF8.self))
        return Diagnosis(
            snapshot,
            // A scan that is still running would count the topics of other nodes as unchecked.
            Diagnosis.Consumers(scan: scan ?? ConsumerScan()),
            .known([report.node: report]),
            backupAgeMax: backupAgeMax
        ).metrics
    }

    private func diagnose(for caller: Caller) async throws -> [UInt8] {
        let isOverseer = caller.overseesCluster
        let account = isOverseer && !caller.isVisiting ? nil : caller.account
        async let scanning = consumers.result()
        let reports = isOverseer ? await usage.result() : nil
        let scan = await scanning
        // The snapshot comes last, so that no wait makes it old.
        let snapshot = try await host.inspect {
            $0.healthSnapshot(of: account, withNodeDetails: isOverseer)
        }
        let permissions = caller.user?.permissions ?? Permissions()
        let visible = Diagnosis.Consumers(
            scan: scan?.value,
            age: scan.map { .now - $0.started } ?? .zero
        ) {
            permissions.isUnrestricted
                || permissions.mayPublish(to: "$JS.API.CONSUMER.LIST.\($0.name)")
        }
        return Diagnosis(
            snapshot,
            visible,
            isOverseer ? reports.map { .known($0.value) } ?? .pending : .hidden,
            backupAgeMax: backupAgeMax
        ).json
    }

    private static func scanConsumers(_ host: ShardHost) async throws -> ConsumerScan {
        let snapshot = try await host.inspect { $0.healthSnapshot(of: nil, withNodeDetails: false) }
        let topics = snapshot.topics.filter {
            $0.consumers > 0 && $0.hasLeader && !ConsumerFindings.isExempt($0.name)
        }
        var scan = await ConsumerScan.run(topics.map { ($0.name, $0.consumers) }) {
            account,
            subject,
            payload in
            try await host.administer(.jetStream(subject: subject, payload: payload), in: account)
        }
        scan.standbys = await standbys(among: snapshot.topics, host)
        return scan
    }

    private static func scanOwnConsumers(_ host: ShardHost) async throws -> ConsumerScan {
        var (scan, next) = (ConsumerScan(), Optional(LoadSlice.Position.start))
        while let start = next {
            let slice = try await host.inspect { LoadReader($0).explainedConsumers(from: start) }
            for (topic, json) in slice.consumers { scan.add([json], of: topic) }
            next = slice.next
        }
        let snapshot = try await host.inspect { $0.healthSnapshot(of: nil, withNodeDetails: false) }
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
                subject: "STREAM.INFO.\(topic.name.name)",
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
        _ remote: RemoteDocuments
    ) async throws -> [String: UsageReport?] {
        let (cluster, own) = try await host.inspect {
            ($0.healthSnapshot(of: nil, withNodeDetails: false).cluster, $0.usageJSON())
        }
        return await withTaskGroup(of: (String, [UInt8]?).self) { group in
            for name in cluster.nodes.filter(\.isUp).map(\.id) {
                group.addTask {
                    (
                        name,
                        name == cluster.node
                            ? host.completed(own) : await remote.document("/api/usage", from: name)
                    )
                }
            }
            return await group.reduce(into: [:]) { reports, answer in
                let report = answer.1.flatMap {
                    try? UsageReport(json: String(decoding: $0, as: UTF8.self))
                }
                reports.updateValue(report, forKey: answer.0)
            }
        }
    }
}

extension ShardHost {
    /// Adds the facts that only the host knows to the shard's document for `/api/usage`.
    fileprivate func completed(_ usage: [UInt8]) -> [UInt8] {
        let problems = authenticator.providers.problems
        guard !problems.isEmpty else { return usage }
        var json = JSONWriter()
        json.array("unreachable_providers", problems) { json, problem in
            json.object { json in
                json.field("issuer", problem.issuer)
                json.field("reason", problem.reason)
                json.field("has_keys", problem.hasKeys)
            }
        }
        return usage.dropLast() + ",".utf8 + json.bytes + "}".utf8
    }
}
