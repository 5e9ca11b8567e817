import Hummingbird
import WiberAuth
import WiberBase
import WiberClientProtocols
import WiberConfig
import WiberCredentials
import WiberManagementAPI
import WiberNIO
import WiberNode
import WiberNodeClient
import WiberRemote
import WiberShardContext

/// The routes that reload the nodes, and that compare their settings
/// (docs/design/membership.md#comparing-settings).
struct ConfigurationRoutes: Sendable {
    /// The result of a comparison with one node.
    private struct Comparison: Sendable {
        let node: String
        var status: ConfigurationStatus?
        var verdicts: [String: Bool] = [:]
        var problem: String?
    }

    /// The time that a node has for each of the two steps of a reload, in seconds.
    private static let reloadTimeout = 15

    let state: ConfigurationState
    private let host: ShardHost
    private let remote: RemoteDocuments
    private let remotes: RemotePool
    private let reload: HostQueryService.Reload
    private let reloads = CallLimit(16)
    private let parts = CallLimit(64)

    init(
        _ state: ConfigurationState,
        host: ShardHost,
        remote: RemoteDocuments,
        remotes: RemotePool,
        reload: @escaping HostQueryService.Reload
    ) {
        self.state = state
        self.host = host
        self.remote = remote
        self.remotes = remotes
        self.reload = reload
    }

    func add(to router: APIRouter) {
        router.respond(to: API.cluster.reload) { call in
            _ = try await call.body()
            return try await reloads.respond { .json(try await reloadAll().json) }
        }
        router.respond(to: API.cluster.reloadPart) { call in
            _ = try await call.body()
            return try await reloads.respond { .json(try await reloadHere().json) }
        }
        router.respond(to: API.cluster.configurationPart) { call in
            // Each challenge tests one guess, so a user cannot send one.
            let challenge = Caller.current.user == nil ? call.query("challenge") : nil
            return try await parts.respond { .json(try await part(for: challenge ?? "").json) }
        }
    }

    /// Compares this node with the nodes that are up.
    func report() async throws -> ConfigurationReport {
        try await compare(with: members().filter(\.isUp).map(\.id), timeout: 2)
    }

    private func members() async throws -> [ClusterStatus.Node] {
        try await host.scan { $0.healthSnapshot(of: nil, withNodeDetails: false) }.cluster.nodes
    }

    // MARK: Reloading

    private func reloadAll() async throws -> ReloadReport {
        // A node without heartbeats may still serve clients, so it is asked too.
        let others = try await members().map(\.id).filter { $0 != state.node }
        var outcomes: [NodeOutcome] = await withTaskGroup(of: NodeOutcome.self) { group in
            for name in others { group.addTask { await reloadOther(name) } }
            return await group.reduce(into: []) { $0.append($1) }
        }
        outcomes.append(try await reloadHere())
        // A hung node would take the whole time limit a second time.
        let silent = outcomes.filter { $0.problem?.hasPrefix(Self.problem(nil)) == true }
        let answering = others.filter { name in !silent.contains { $0.node == name } }
        var report = try await compare(with: answering, timeout: Self.reloadTimeout)
        for name in silent.map(\.node).sorted() { report.addGap(name, Self.problem(nil)) }
        return ReloadReport(reloads: outcomes.sorted { $0.node < $1.node }, configuration: report)
    }

    private func reloadHere() async throws -> NodeOutcome {
        let rootKeys = host.authenticator.policy.rootKeys
        var problem = await reload()
        // The event loop works in order, so the new settings are in force when this returns.
        _ = try await host.inspect { _ in true }
        // The reload stands, because it may be the revocation of a root key that has leaked.
        if problem == nil, !rootKeys.ids.allSatisfy(host.authenticator.policy.rootKeys.contains),
            case let count = try await countUsersWithoutRootKey(), count > 0
        {
            problem =
                "The file is in force, but it lacks the root key of"
                + " \(Wording.count(count, "stored user")). Add that key to `access_key_file`"
                + " again, or replace the access keys that `wiber doctor` names."
        }
        if problem == nil, let (name, reason) = remotes.unusable.first {
            problem = "The file is in force, but remote \(name) is unusable. \(reason)"
        }
        return NodeOutcome(node: state.node, problem: problem)
    }

    private func countUsersWithoutRootKey() async throws -> Int {
        UserCensus(try await host.appliedUsers().policy).entries.reduce(0) {
            $0 + $1.withoutRootKey
        }
    }

    private func reloadOther(_ name: String) async -> NodeOutcome {
        let answer = await remote.send(
            API.cluster.reloadPart.row,
            to: name,
            withTicket: Caller.current.user != nil,
            timeout: Self.reloadTimeout
        )
        if let outcome = try? NodeOutcome(json: answer?.body ?? []), outcome.node == name {
            return outcome
        }
        let advice = " If the node is running, send it SIGHUP."
        return NodeOutcome(node: name, problem: Self.problem(answer?.status) + advice)
    }

    // MARK: Comparing

    private func digests() async throws -> [String: [UInt8]] {
        let node = try await host.inspect { $0.configuration }
        let ports = ClientPort.allCases.filter { port in
            switch port {
            case .standard: false
            case .webSocket: node.webSocket != nil
            case .mqtt: node.mqtt != nil
            case .mqttWebSocket: node.mqtt != nil && node.webSocket != nil
            case .leaf: node.leaves?.port != nil
            case .leafWebSocket: node.leaves?.port != nil && node.webSocket != nil
            case .application: node.app != nil
            }
        }
        return await state.digests(ports: ports)
    }

    private func part(for challenge: String) async throws -> ConfigurationPart {
        let status = await state.status()
        let proofs = EqualityTest(try await digests()).proofs(for: challenge)
        return ConfigurationPart(version: Version.current, status: status, proofs: proofs)
    }

    private func compare(with names: [String], timeout: Int) async throws -> ConfigurationReport {
        var report = ConfigurationReport()
        report.nodes = [await state.status()]
        let others = names.filter { $0 != state.node }
        guard !others.isEmpty else { return report }
        let own = try await digests()
        let results: [Comparison] = await withTaskGroup(of: Comparison.self) { group in
            for name in others { group.addTask { await ask(name, own, timeout: timeout) } }
            return await group.reduce(into: []) { $0.append($1) }
        }
        var verdicts: [String: [String: Bool]] = [:]
        for result in results.sorted(by: { $0.node < $1.node }) {
            verdicts[result.node] = result.verdicts
            if let status = result.status { report.nodes.append(status) }
            guard let problem = result.problem else { continue }
            report.notCompared.append(NodeOutcome(node: result.node, problem: problem))
        }
        report.nodes.sort { $0.node < $1.node }
        report.differences = Self.differences(verdicts, seenFrom: state.node)
        return report
    }

    private func ask(_ name: String, _ own: [String: [UInt8]], timeout: Int) async -> Comparison {
        let test = EqualityTest(own)
        let isProtected = host.authenticator.policy.protectsData
        let answer = await remote.send(
            API.cluster.configurationPart.row,
            query: ["challenge": test.challenge],
            to: name,
            withTicket: isProtected,
            timeout: timeout
        )
        if answer?.status == 401, !isProtected {
            return Comparison(node: name, verdicts: ["users": false])
        }
        guard let part = try? ConfigurationPart(json: answer?.body ?? []), part.status.node == name,
            !part.proofs.isEmpty
        else { return Comparison(node: name, problem: Self.problem(answer?.status)) }
        guard part.version == Version.current else {
            return Comparison(node: name, status: part.status, problem: "It runs another release.")
        }
        return Comparison(
            node: name,
            status: part.status,
            verdicts: test.verdicts(from: part.proofs)
        )
    }

    /// Names the smaller side of each section, from whether each node agrees with `own` on it.
    static func differences(
        _ verdicts: [String: [String: Bool]],
        seenFrom own: String
    ) -> [ConfigurationReport.Difference] {
        var found: [String: ConfigurationReport.Difference] = [:]
        for section in Set(verdicts.values.flatMap { Array($0.keys) }).sorted() {
            let agreeing: [String] = verdicts.keys.filter { verdicts[$0]?[section] == true }
            let same = (agreeing + [own]).sorted()
            let rest: [String] = verdicts.keys.filter { verdicts[$0]?[section] == false }.sorted()
            // Both sides of a tie must name the same nodes.
            let isUsual = same.count == rest.count ? same[0] < rest[0] : same.count > rest.count
            for node in isUsual ? rest : same {
                var difference = found[node] ?? ConfigurationReport.Difference(node: node)
                difference.sections.append(section)
                difference.others = Set(difference.others).union(isUsual ? same : rest).sorted()
                found[node] = difference
            }
        }
        return found.values.sorted { $0.node < $1.node }
    }

    /// The reason why a node has not answered with the expected document.
    private static func problem(_ status: Int?) -> String {
        guard let status else { return "Its HTTP port does not answer." }
        return switch status {
        case 401: "It could not verify this node's request."
        case 403: "Its HTTP port serves only monitoring."
        case _: "It has sent an unexpected reply, with HTTP status \(status)."
        }
    }
}
