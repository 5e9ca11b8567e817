import Hummingbird
import WiberAdminClient
import WiberAuth
import WiberBase
import WiberClientProtocols
import WiberNIO
import WiberNode
import WiberShardContext

/// The routes that say what needs attention, and how much of its disk and budgets a node uses.
struct DoctorRoutes: Sendable {
    private let host: ShardHost
    private let consumers: Survey<ConsumerScan?>
    private let usage: Survey<[String: UsageReport?]>

    /// All readers share the surveys, so each request filters their results.
    ///
    /// Only an overseer starts the survey of the nodes, which gets its tickets as that caller.
    init(host: ShardHost, remote: RemoteDocuments) {
        self.host = host
        consumers = Survey { try? await Self.scanConsumers(host) }
        usage = Survey { (try? await Self.collectUsage(host, remote)) ?? [:] }
    }

    func add(to router: Router<BasicRequestContext>) {
        router.get("/api/usage") { _, _ in Response.json(try await host.inspect { $0.usageJSON() })
        }
        router.get("/api/doctor") { _, _ in Response.json(try await diagnose(for: Caller.current)) }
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
            isOverseer ? reports.map { .known($0.value) } ?? .pending : .hidden
        ).json
    }

    private static func scanConsumers(_ host: ShardHost) async throws -> ConsumerScan {
        let snapshot = try await host.inspect { $0.healthSnapshot(of: nil, withNodeDetails: false) }
        let topics = snapshot.topics.filter {
            $0.consumers > 0 && $0.hasLeader && !ConsumerFindings.isExempt($0.name)
        }
        return await ConsumerScan.run(topics.map { ($0.name, $0.consumers) }) {
            account,
            subject,
            payload in
            try await host.administer(.jetStream(subject: subject, payload: payload), in: account)
        }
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
                        name == cluster.node ? own : await remote.document("/api/usage", from: name)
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
