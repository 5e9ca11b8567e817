import WiberAuth
import WiberBase

/// The users outside the system account that have neither permissions nor a role.
struct UnrestrictedUsers {
    /// The most names that the checklist shows for the file, and for the stored users.
    static let listedMax = 20

    /// The users in this node's file.
    let configured: [String]
    private let census: UserCensus?
    private let showsNames: Bool

    /// `census` is `nil` while it runs, and `role` is that of the report's recipient.
    init(_ policy: AccessPolicy, _ census: UserCensus?, shownTo role: Role?) {
        configured = Self.names(inFileOf: policy)
        self.census = census
        // A reader may not list users.
        showsNames = role != .reader
    }

    static func names(inFileOf policy: AccessPolicy) -> [String] {
        let found = policy.usersOfAllPorts.filter {
            $0.role == nil && $0.permissions.isUnrestricted && $0.account != policy.accounts.system
        }
        return Array(Set(found.map { label($0.name, in: $0.account) }))
    }

    var problems: [String?] {
        let entries = census?.entries ?? []
        let stored: [String] = entries.flatMap { entry in
            entry.unrestrictedNames.map { Self.label($0, in: entry.account) }
        }
        return [
            sentence("Configured", configured, count: configured.count),
            sentence("Stored", stored, count: entries.reduce(0) { $0 + $1.unrestricted }),
        ]
    }

    var gap: String? { census == nil ? "The stored users are still being checked." : nil }

    private func sentence(_ kind: String, _ names: [String], count: Int) -> String? {
        guard count > 0 else { return nil }
        let start = "\(kind) users that have neither permissions nor a role"
        guard showsNames else { return "\(start): \(count). An operator can see their names." }
        let listed = Array(names.sorted().prefix(Self.listedMax))
        guard count > listed.count else { return "\(start): \(Wording.list(listed))." }
        let all = Wording.list(listed + [Wording.count(count - listed.count, "other")])
        return "\(start): \(all). `wiber user ls --all --all-accounts` shows the others."
    }

    private static func label(_ name: ByteString, in account: AccountName) -> String {
        account.isGlobal ? name.text : "\(name) (account \(account))"
    }
}
