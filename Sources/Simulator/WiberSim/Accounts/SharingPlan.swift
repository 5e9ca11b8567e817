import WiberAuth
import WiberBase
import WiberShardContext

/// The users, exports and imports of the scenario `accounts`, and their reloads.
///
/// Every account asks for every import, so only the exports keep the wrong ones out.
final class SharingPlan {
    /// The state of a grant in the configuration.
    enum State: CaseIterable { case open, notExported, notImported }

    /// The longest time until a change has been passed to all nodes, in nanoseconds.
    static let reloadSpan: UInt64 = 800_000_000

    /// Whether the cluster also has the account of the ``Hoarder``.
    let hasHoarder: Bool

    private let region: Region?
    /// The permissions of the user with which a standby connects; `nil` if it only copies topics.
    private let standbyPermissions: Permissions?
    private var states: [Grant: State] = [:]
    /// The host's copy of the stored users, by machine, which lasts as long as its process.
    private var stored: [Int: (epoch: Int, users: StoredUsers)] = [:]

    init(_ region: Region?, in scenario: Scenario) {
        self.region = region
        hasHoarder = scenario == .accounts
        standbyPermissions = scenario.hasTwin ? UserStandby.permissions : nil
    }

    /// The configuration that a starting node reads.
    var policy: AccessPolicy {
        let proof = User.Proof.password(Secret(Team.password))
        var users = Team.allCases.map { User(name: $0.user, proof: proof, account: $0.account) }
        let vault = StandbyChecker.account
        if region != nil {
            users.append(
                User(
                    name: vault.description,
                    proof: proof,
                    role: .operator,
                    permissions: standbyPermissions,
                    account: vault
                )
            )
        }
        if hasHoarder { users.append(Hoarder.user) }
        users.append(User(name: "guest", proof: .none, role: .operator))
        for index in users.indices { users[index].leafAccess = .listed }
        var policy = AccessPolicy(users: users, anonymousUser: "guest")
        // A leaf node gets the imports and the topics of its hub.
        let teams = Team.allCases.map { region == .edge ? Account($0.account) : account(of: $0) }
        let others = region?.accounts ?? (hasHoarder ? [Hoarder.account] : [])
        policy.accounts = AccountTable(teams + others)
        return policy
    }

    func isOpen(_ grant: Grant) -> Bool { states[grant, default: .open] == .open }

    /// Changes a grant, and reloads each node at a time of its own.
    ///
    /// Two changes must be ``reloadSpan`` apart, or the nodes could get them in the wrong order.
    func set(_ grants: [Grant], to state: State, _ world: World) {
        for grant in grants {
            if state == .open {
                world.checker.isolation.open(grant)
            } else if isOpen(grant) {
                world.checker.isolation.withdraw(grant, by: world.now + Self.reloadSpan)
            }
            states[grant] = state
            world.trace.record("reload", node: "all", [(grant.rawValue, "\(state)")], world.now)
        }
        let event = ShardEvent.accessReloaded(policy)
        for index in world.machines.indices {
            world.after(world.random.draw(0...Self.reloadSpan - 1)) { world in
                world.whenResumed(index) { $0.handle(index, event) }
            }
        }
    }

    func store(_ users: StoredUsers, on machine: Machine) {
        stored[machine.index] = (machine.epoch, users)
    }

    /// The clients of stored users send the hash as their password, so that none is computed.
    private func storedUser(for login: Login, on machine: Machine) -> User? {
        guard let copy = stored[machine.index], copy.epoch == machine.epoch, let name = login.user,
            let found = copy.users[name], let hash = login.password, found.passwords.contains(hash)
        else { return nil }
        var user = found.user
        user.proof = .password(hash)
        return user
    }

    /// Stands in for the host, whose checks of credentials have tests of their own.
    func authenticate(
        _ login: Login,
        on connection: ConnectionID,
        of machineIndex: Int,
        _ world: World
    ) {
        let found = storedUser(for: login, on: world.machines[machineIndex])
        let user: User? = found ?? login.user.flatMap { policy[$0] }
        let verdict = user.map(Verdict.accepted) ?? .rejected
        // A removal can overtake a slow verdict.
        let isSlow = found != nil && world.random.chance(perMille: 300)
        let longest: UInt64 = isSlow ? 800_000_000 : 2_000_000
        world.onMachine(machineIndex, after: world.random.draw(10_000...longest)) { world, _ in
            world.handle(machineIndex, .authenticated(connection, verdict))
        }
    }

    private func account(of team: Team) -> Account {
        var account = Account(team.account, hasJetStream: true)
        for grant in Grant.allCases {
            let rule = Self.rule(of: grant)
            if team != grant.importer || states[grant] != .notImported {
                account.imports.append(rule)
            }
            guard team == grant.exporter else { continue }
            var export = Export(rule.kind, rule.subject)
            export.importers = states[grant] == .notExported ? [] : [grant.importer.account]
            account.exports.append(export)
        }
        // A mirror needs a stream from its origin's account. This one must not pass on the events.
        var passedOn = Export(.stream, "from_a.>")
        passedOn.importers = [Team.c.account]
        if team == .b { account.exports.append(passedOn) }
        account.imports.append(Import(.stream, "from_a.>", from: Team.b.account, as: "from_b.>"))
        return account
    }

    private static func rule(of grant: Grant) -> Import {
        let (exporter, create) = (grant.exporter.account, "API.CONSUMER.CREATE.\(Team.origin)")
        return switch grant {
        case .events: Import(.stream, "events.>", from: exporter, as: "from_a.events.>")
        case .service: Import(.service, "svc.*", from: exporter, as: "remote.svc.*")
        case .mirror: Import(.service, "$JS.\(create)", from: exporter, as: "b.\(create)")
        }
    }
}
