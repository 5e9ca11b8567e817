import WiberAuth
import WiberBackup
import WiberBase
import WiberMeta

/// The changes that make one range of a standby's users equal to a page from its primary.
///
/// The page may be hostile. It can affect only the standby's account, and only the roles that the
/// standby's configuration file allows.
struct UserCopyPlan {
    /// The number of local users that one plan compares.
    private static let comparedMax = 2 * UserBlock.usersMax

    private let account: AccountName
    private let highestRole: Role?
    private let policy: AccessPolicy
    private var table: StoredUsers
    private var removals: [UserChange] = []

    /// The commands, in an order in which a limit that refuses additions holds up nothing else.
    private(set) var batches: [[UserChange]] = []
    /// The last name in the range; `nil` if the range has no end.
    private(set) var end: ByteString?
    /// The reason why a user is not copied, or cannot use an access key here.
    private(set) var problem: String?

    init(for account: AccountName, upTo role: Role?, in table: StoredUsers, _ policy: AccessPolicy)
    {
        self.account = account
        highestRole = role
        self.policy = policy
        self.table = table
    }

    /// Compares the users whose names follow `start`.
    mutating func compare(with page: UserPage, after start: ByteString) {
        end = page.isLast ? nil : page.lastName
        for name in page.removed { remove(name) }
        if !page.isChanges {
            let own = table.page(of: account, after: start, limit: Self.comparedMax).map(\.name)
            if own.count == Self.comparedMax, let last = own.last { end = min(end ?? last, last) }
            let listed = Set(page.block.users.map(\.name))
            for name in own where name <= end ?? name && !listed.contains(name) { remove(name) }
        }
        var accepted: [StoredUser] = []
        for var user in page.block.users where user.name <= end ?? user.name {
            user.account = account
            if let reason = refusal(of: user, from: page.block.account) {
                problem = problem ?? "The stored user \(user.name) is not copied. \(reason)"
                // The copy that is here may have a password that the primary has retired.
                remove(user.name)
                continue
            }
            // The key's former user has changed too, and comes back with its own page.
            for other in table.rivals(of: user) { remove(other.name) }
            // The copy works as soon as the nodes have the root key.
            problem = problem ?? policy.missingRootKey(of: user)
            accepted.append(user)
        }
        var edits: [UserChange] = []
        var additions: [UserChange] = []
        for var user in accepted {
            guard let old = table[user.name] else {
                additions.append(.add(user))
                continue
            }
            user.revision = old.revision
            if !old.hasSameSettings(as: user) { edits.append(.replace(user)) }
        }
        batches = [removals, edits, additions].flatMap { UserChange.batches($0) }
    }

    private mutating func remove(_ name: ByteString) {
        guard let old = table[name], old.account == account else { return }
        table.remove(name)
        removals.append(.remove(name, revision: old.revision))
    }

    private func refusal(of user: StoredUser, from origin: AccountName) -> String? {
        if let role = user.role, highestRole.map({ role <= $0 }) != true {
            return "To copy users with its role, give the remote `stored_users: \(role.name)`."
        }
        if let text = user.problem ?? policy.conflict(with: user) { return text }
        if user.role != nil, origin != account, policy.overseesCluster(user.user) {
            return "Its role in account \(origin) would apply to this whole cluster."
        }
        let holders: [StoredUser?] = [table[user.name]] + table.rivals(of: user)
        guard holders.contains(where: { $0 != nil && $0?.account != account }) else { return nil }
        return "Its name or a key of it is taken in this cluster. Change that on the primary."
    }
}
