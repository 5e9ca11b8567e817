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

    init() {}

    init(_ policy: AccessPolicy) {
        isDisabled = policy.storedUsersRefusal != nil
        for account in policy.stored.accounts {
            var entry = Entry(
                account: account,
                usage: policy.stored.usage(of: account),
                limits: policy.accounts[account]?.limits
            )
            policy.stored.visitNames(of: account) { name in
                guard let user = policy.stored[name] else { return true }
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
    }
}
