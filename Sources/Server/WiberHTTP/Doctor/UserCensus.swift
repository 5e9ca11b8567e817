import Synchronization
import WiberAuth
import WiberBase

/// The stored users of each account, as this node's configuration treats them.
struct UserCensus: Sendable {
    /// The users of one account.
    struct Entry: Sendable {
        let account: AccountName
        let usage: StoredUsers.Usage
        /// `nil` if the account does not exist.
        let limits: AccountLimits?
        /// The users that the configuration keeps out.
        var shadowed = 0
        /// The users outside the system account without permissions and without a role.
        var unrestricted = 0
        /// The first of those users.
        var unrestrictedNames: [ByteString] = []
        /// The users with an access key whose root key this node lacks.
        var withoutRootKey = 0
        /// The first of those users; empty if the report's recipient may not list users.
        var namesWithoutRootKey: [ByteString] = []
        var missingRootKeys: Set<RootKeys.ID> = []

        fileprivate mutating func checkRootKeys(of user: StoredUser, _ keys: RootKeys) {
            let missing = user.accessKeys.map(\.rootKey).filter { !keys.contains($0) }
            guard !missing.isEmpty else { return }
            withoutRootKey += 1
            guard withoutRootKey <= UnrestrictedUsers.listedMax else { return }
            namesWithoutRootKey.append(user.name)
            missingRootKeys.formUnion(missing)
        }
    }

    /// Repeats the census, which visits every user, only after a change.
    final class Cache: Sendable {
        private let last = Mutex<(file: AccessPolicy, revision: UInt64, census: UserCensus)?>(nil)

        func census(of policy: AccessPolicy, revision: UInt64) -> UserCensus {
            var file = policy
            file.stored = StoredUsers()
            if let known = last.withLock({ $0 }), known.revision == revision, known.file == file {
                return known.census
            }
            let made = (file: file, revision: revision, census: UserCensus(policy))
            last.withLock { $0 = made }
            return made.census
        }
    }

    var entries: [Entry] = []
    /// Whether the node admits no stored users at all.
    var isDisabled = false
    /// The root keys after the first one that no access key needs, with their places in the file.
    var unusedRootKeys: [(position: Int, id: RootKeys.ID)] = []

    init() {}

    init(_ policy: AccessPolicy) {
        isDisabled = policy.storedUsersRefusal != nil
        var unused = Set(policy.rootKeys.ids.filter { $0 != policy.rootKeys.current })
        for account in policy.stored.accounts {
            var entry = Entry(
                account: account,
                usage: policy.stored.usage(of: account),
                limits: policy.accounts[account]?.limits
            )
            policy.stored.visitNames(of: account) { name in
                guard let user = policy.stored[name] else { return true }
                entry.checkRootKeys(of: user, policy.rootKeys)
                for key in user.accessKeys { unused.remove(key.rootKey) }
                if policy.conflict(with: user) != nil {
                    entry.shadowed += 1
                } else if user.role == nil, user.rules == nil || user.rules == UserRules() {
                    guard account != policy.accounts.system else { return true }
                    entry.unrestricted += 1
                    if entry.unrestricted <= UnrestrictedUsers.listedMax {
                        entry.unrestrictedNames.append(name)
                    }
                }
                return true
            }
            entries.append(entry)
        }
        unusedRootKeys = policy.rootKeys.ids.enumerated().filter { unused.contains($0.element) }
            .map { (position: $0.offset, id: $0.element) }
    }

    /// The part that concerns one account, or all for `nil`.
    func narrowed(to account: AccountName?, showsNames: Bool) -> UserCensus {
        var part = self
        if let account {
            part.entries.removeAll { $0.account != account }
            part.unusedRootKeys = []
        }
        for index in part.entries.indices where !showsNames {
            part.entries[index].namesWithoutRootKey = []
        }
        return part
    }
}
