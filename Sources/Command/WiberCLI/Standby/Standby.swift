import WiberAdminClient
import WiberBase
import WiberJetStream
import WiberTerminal

/// One account of the cluster that follows a primary, or has been part of a failover.
struct Standby: Sendable {
    let account: AccountName
    private let servers: Servers

    private struct Remotes: JSONReply { let remotes: [Named] }
    private struct Named: JSONReply {
        let name: String
        let state: String?
    }

    /// The time for which the status may be unavailable, as during an election.
    private static let patience = Duration.seconds(20)

    private init(_ account: AccountName, on servers: Servers) {
        var own = servers
        own.account = account
        (self.account, self.servers) = (account, own)
    }

    private var client: ManagementClient { get throws { try ManagementClient(servers: servers) } }

    /// Returns the only account that a command covers, or `nil` if it covers all.
    private static func scope(of servers: Servers) async throws -> AccountName? {
        if let account = servers.account { return account }
        let cluster = try await ClusterReport(
            json: ManagementClient(servers: servers).read("/api/cluster")
        )
        return cluster.account.flatMap { AccountName($0) }
    }

    /// Returns the accounts that a command may cover.
    private static func accounts(on servers: Servers) async throws -> [Standby] {
        if let only = try await scope(of: servers) { return [Standby(only, on: servers)] }
        let listed = try await [Named](
            json: ManagementClient(servers: servers).read("/api/accounts")
        )
        return listed.compactMap { AccountName($0.name) }.sorted().map { Standby($0, on: servers) }
    }

    /// Returns the accounts that a command of `wiber standby` has affected, with their states.
    static func all(on servers: Servers) async throws -> [StandbyState] {
        let only = try await scope(of: servers)
        let topics = try await BackupOperation.list(
            ManagementClient(servers: servers),
            ofAllAccounts: only == nil
        )
        var states: [StandbyState] = []
        for account in Set(
            topics.map { only ?? $0.report.qualifiedName.account } + [only ?? .global]
        ).sorted() {
            let standby = Standby(account, on: servers)
            // The global account may have no JetStream.
            let hasTopics =
                only != nil || topics.contains { $0.report.qualifiedName.account == account }
            guard
                let report = hasTopics
                    ? try await standby.report() : try? await standby.readReport(),
                report.isStarted || report.copyCount > 0 || report.role.state != .primary
                    || report.role.epoch > 0 || report.role.peer != 0
            else { continue }
            states.append(try await standby.state())
        }
        guard states.isEmpty else { return states }
        throw notStandby
    }

    static let notStandby = ClientError.refused(
        "This cluster is no standby. Run the command against the standby, or set one up with"
            + " `wiber standby start`."
    )

    /// Makes the account of each remote follow it.
    static func start(_ remotes: [String], on servers: Servers) async throws -> [Standby] {
        var found: [(standby: Standby, remote: String)] = []
        for standby in try await accounts(on: servers) {
            // An account that is not configured, or has no JetStream, has no remotes.
            let known = try? await Remotes(json: standby.client.read("/api/remotes")).remotes
            let own = remotes.filter { name in known?.contains { $0.name == name } == true }
            guard own.count <= 1 else {
                throw ClientError.refused("Account \(standby.account) can follow only one remote.")
            }
            found += own.map { (standby, $0) }
        }
        if let unknown = remotes.first(where: { name in !found.contains { $0.remote == name } }) {
            throw ClientError.refused(
                "This user has no remote '\(unknown)'. Add it to `remotes` on every node, and send"
                    + " them SIGHUP."
            )
        }
        for (standby, remote) in found {
            try await standby.client.post("/api/standby", ["remote": remote])
        }
        return found.map(\.standby)
    }

    // MARK: Reading

    private func readReport() async throws -> RoleReport {
        try RoleReport.table.decode(Array(await client.read("/api/standby/role").utf8))
    }

    func report() async throws -> RoleReport { try await patiently(readReport) }

    func state() async throws -> StandbyState {
        try await patiently {
            var state = StandbyState(standby: self, report: try await readReport())
            guard state.report.isStarted else { return state }
            do {
                state.status = try StandbyStatus.table.decode(
                    Array(await client.read("/api/standby").utf8)
                )
            } catch is ClientError where state.role.state == .promoting {
                // A promotion does not need the supervisor.
            }
            return state
        }
    }

    private func patiently<Value>(_ body: () async throws -> Value) async throws -> Value {
        let deadline = ContinuousClock.now + Self.patience
        while true {
            do { return try await body() } catch is ClientError where .now < deadline {
                try await Task.sleep(for: .milliseconds(200))
            }
        }
    }

    /// Returns the first state that is done, or the last one after a time.
    func wait(seconds: Int, until isDone: (StandbyState) -> Bool) async throws -> StandbyState {
        let deadline = ContinuousClock.now + .seconds(seconds)
        while true {
            let state = try await state()
            if isDone(state) || .now >= deadline { return state }
            try await Task.sleep(for: .milliseconds(100))
        }
    }

    // MARK: Changing

    func change(_ request: RoleRequest) async throws {
        try await client.send("POST", "/api/standby/role", json: RoleRequest.table.encode(request))
    }

    /// Waits until the standby is complete or stuck, and ends it if the remote must not be followed.
    func awaitStart(replaces: Bool, isBrief: Bool) async throws -> StandbyState {
        var troubledSince = ContinuousClock.now
        var shownAt = ContinuousClock.now
        var mayReplace = replaces
        while true {
            let state = try await state()
            guard let status = state.status else { return state }
            if mayReplace,
                status.primary == .unfit
                    || status.topics.contains(where: { $0.problem == StandbyStatus.Topic.taken })
            {
                var request = RoleRequest(.replace)
                request.identity = status.primaryIdentity
                try await change(request)
                mayReplace = false
                troubledSince = .now
            }
            if !state.hasProblem {
                troubledSince = .now
                let isComplete =
                    status.completeUntil != nil && status.behindCount == 0
                    && state.report.unsettledCount == 0
                if status.primary == .answers, isComplete || isBrief && !replaces { return state }
            }
            if .now > troubledSince + .seconds(3) {
                guard status.primary == .unfit, !state.role.isFollowing else { return state }
                _ = try await stop(state, deletesTopics: false, endsSearch: false)
                throw ClientError.refused("Account \(account) was not changed. \(status.problem)")
            }
            if .now > shownAt + .seconds(5) {
                if isBrief, !state.hasProblem, status.primary == .answers { return state }
                shownAt = .now
                Terminal.printError(
                    "Copying account \(account): \(Units.count(status.behindCount)) of"
                        + " \(Units.count(status.topicCount, "topic")) left."
                )
            }
            try await Task.sleep(for: .milliseconds(200))
        }
    }

    /// Returns whether any server of a remote answers a new connection.
    func isReachable(_ remote: String) async throws -> Bool {
        try await Remotes(json: client.read("/api/remotes")).remotes
            .contains { $0.name == remote && $0.state != "unreachable" }
    }

    /// Returns the topics that copy from a remote or a domain, as far as they can be listed.
    func externalCopies() async -> [TopicName] {
        ((try? await topics()) ?? []).filter { topic in
            topic.standbyOf == nil && topic.origins?.contains { $0.remote != nil } == true
        }.map { TopicName($0.name, in: account) }
    }

    /// Promotes the account in a cluster that lacks feature level 3.
    func promoteWithoutRoles() async throws { try await client.post("/api/standby/promote") }

    /// Returns the number of topics, without the supervisor.
    func topicCount() async throws -> Int { try await topics().count { !$0.isSupervisor } }

    /// Stops following, and returns the number of deleted topics.
    ///
    /// With `endsSearch`, the account also gives up on closing or finding the other cluster.
    func stop(
        _ state: StandbyState,
        deletesTopics: Bool,
        endsSearch: Bool = true
    ) async throws -> Int {
        if endsSearch {
            try await change(RoleRequest(.stop))
        } else if state.report.storesRoles {
            try await change(RoleRequest(.replace))
        }
        if state.report.isStarted { try await client.post("/api/standby", method: "DELETE") }
        let names =
            deletesTopics ? try await topics().filter { $0.supervised == true }.map(\.name) : []
        for name in names { try await delete(name) }
        return names.count
    }

    private func topics() async throws -> [TopicReport] {
        try await BackupOperation.list(client, ofAllAccounts: false).map(\.report)
    }

    private func delete(_ topic: String) async throws {
        try await client.post("/api/topics/\(topic.inURL)", method: "DELETE")
    }
}
