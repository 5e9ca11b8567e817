import WiberAdminClient
import WiberBase
import WiberJetStream
import WiberTerminal

/// One account of the cluster that follows a primary.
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

    /// Returns the accounts that follow a primary, and `withStopped` those that have done so.
    static func all(on servers: Servers, withStopped: Bool = false) async throws -> [Standby] {
        let only = try await scope(of: servers)
        let topics = try await BackupOperation.list(
            ManagementClient(servers: servers),
            ofAllAccounts: only == nil
        )
        let found = topics.map(\.report).filter {
            $0.isSupervisor || withStopped && $0.supervised == true
        }
        let accounts = Set(found.map { only ?? $0.qualifiedName.account }).sorted()
        guard accounts.isEmpty else { return accounts.map { Standby($0, on: servers) } }
        throw ClientError.refused(
            "This cluster is no standby. Run the command against the standby, or set one up with"
                + " `wiber standby start`."
        )
    }

    /// Makes the account of each remote follow it.
    static func start(_ remotes: [String], on servers: Servers) async throws -> [Standby] {
        var accounts = try await scope(of: servers).map { [$0] } ?? []
        if accounts.isEmpty {
            let listed = try await [Named](
                json: ManagementClient(servers: servers).read("/api/accounts")
            )
            accounts = listed.compactMap { AccountName($0.name) }
        }
        var found: [(standby: Standby, remote: String)] = []
        for standby in accounts.map({ Standby($0, on: servers) }) {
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

    func status() async throws -> StandbyStatus {
        let deadline = ContinuousClock.now + Self.patience
        while true {
            do {
                return try StandbyStatus.table.decode(Array(await client.read("/api/standby").utf8))
            } catch is ClientError where .now < deadline {
                try await Task.sleep(for: .milliseconds(200))
            }
        }
    }

    /// Clears the names that the primary needs, and waits until the standby is complete or stuck.
    func awaitStart(replaces: Bool, isBrief: Bool) async throws -> StandbyStatus {
        var (troubledSince, shownAt) = (ContinuousClock.now, ContinuousClock.now)
        while true {
            let status = try await status()
            let taken = status.topics.filter { $0.problem == StandbyStatus.Topic.taken }
            let isTroubled =
                !status.problem.isEmpty || status.topics.contains { !$0.problem.isEmpty }
            if try await clear(taken.map(\.name.text), replaces: replaces) || !isTroubled {
                troubledSince = .now
            }
            if !isTroubled, status.primary == .answers,
                isBrief || status.completeUntil != nil && status.behindCount == 0
            {
                return status
            }
            if .now > troubledSince + .seconds(3) { return status }
            if .now > shownAt + .seconds(5) {
                shownAt = .now
                Terminal.printError(
                    "Copying account \(account): \(Units.count(status.behindCount)) of"
                        + " \(Units.count(status.topicCount, "topic")) left."
                )
            }
            try await Task.sleep(for: .milliseconds(200))
        }
    }

    /// Deletes the topics that may be replaced, and returns whether there were any.
    private func clear(_ names: [String], replaces: Bool) async throws -> Bool {
        guard !names.isEmpty else { return false }
        let all = try await topics()
        let topics = all.filter { names.contains($0.name) && $0.supervised != true }
        var hasDeleted = false
        for topic in topics where topic.partOf == nil || !names.contains(topic.partOf ?? "") {
            let isUnused = (all.filter { $0.partOf == topic.name } + [topic]).allSatisfy {
                $0.lastSequence == 0 && $0.leader != nil
            }
            guard replaces || isUnused else { continue }
            try await delete(topic.name)
            Terminal.printError(
                Terminal.safe("Replaced topic \(topic.qualifiedName) with the primary's.")
            )
            hasDeleted = true
        }
        return hasDeleted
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

    func promote() async throws { try await client.post("/api/standby/promote") }

    /// Stops following, and returns the number of deleted topics.
    func stop(deletesTopics: Bool) async throws -> Int {
        if try await topics().contains(where: \.isSupervisor) {
            try await client.post("/api/standby", method: "DELETE")
        }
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
