import WiberAuth
import WiberBase
import WiberManagementAPI

/// One page of the users: those of the file, then the stored ones, then all other connected ones.
///
/// In this order, the page's stored users are known before the nodes count their connections.
struct UserListPage: Sendable {
    /// The stored users whose connections a node reports one by one.
    struct Window: Sendable {
        /// The first and the last user, each as `ACCOUNT NAME`.
        var first: ByteString = ""
        var last: ByteString = ""
        var search: ByteString = ""

        static func key(_ account: AccountName, _ name: ByteString) -> ByteString {
            "\(account) \(name)"
        }

        func matches(_ name: ByteString) -> Bool { StoredUsers.name(name, contains: search) }

        func contains(_ user: User) -> Bool {
            let key = Self.key(user.account, user.name)
            return first <= key && key <= last && matches(user.name)
        }
    }

    static let entriesMax = 1_000

    private(set) var entries: [UserEntry] = []
    /// The length of the whole list.
    private(set) var total = 0
    private(set) var window = Window()
    private let range: Range<Int>
    private var configured: [ByteString: User] = [:]

    /// Lists the users of one account, or of all.
    ///
    /// Only a search visits all stored names.
    init(_ policy: AccessPolicy, in account: AccountName?, search: String, range: Range<Int>) {
        self.range = range.prefix(Self.entriesMax)
        window.search = ByteString(search)
        for user in policy.usersOfAllPorts.reversed()
        where account ?? user.account == user.account && window.matches(user.name) {
            configured[Window.key(user.account, user.name)] = user
        }
        for (_, user) in configured.sorted(by: { $0.key < $1.key }) {
            if self.range.contains(total) { entries.append(UserEntry(configured: user)) }
            total += 1
        }
        let accounts: [AccountName] = account.map { [$0] } ?? policy.stored.accounts
        for account in accounts { addStored(of: account, policy) }
    }

    /// Adds the connected users of all nodes.
    mutating func add(connected: [UserEntry]) {
        func key(_ entry: UserEntry) -> ByteString { "\(entry.account) \(entry.name)" }
        var stored: [ByteString: Int] = [:]
        var others: [ByteString: UserEntry] = [:]
        for var entry in connected {
            if entry.source != nil {
                stored[key(entry), default: 0] &+= entry.connections
            } else {
                entry.connections &+= others[key(entry)]?.connections ?? 0
                others[key(entry)] = entry
            }
        }
        for (index, entry) in entries.enumerated() {
            let count = entry.revision == nil ? others[key(entry)]?.connections : stored[key(entry)]
            entries[index].connections = count ?? 0
        }
        for (name, entry) in others.sorted(by: { $0.key < $1.key }) where configured[name] == nil {
            guard
                window.matches(ByteString(entry.name))
                    || window.matches(ByteString(entry.label ?? ""))
            else { continue }
            if range.contains(total) { entries.append(entry) }
            total += 1
        }
    }

    private mutating func addStored(of account: AccountName, _ policy: AccessPolicy) {
        let positions = range.lowerBound - total..<range.upperBound - total
        let found = policy.stored.names(of: account, containing: window.search, at: positions)
        for user in found.names.compactMap({ policy.stored[$0] }) {
            entries.append(UserEntry(stored: user, under: policy))
            window.last = Window.key(account, user.name)
            if window.first.isEmpty { window.first = window.last }
        }
        total += found.total
    }
}
