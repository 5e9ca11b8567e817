public import WiberBase

/// The users that a cluster stores.
///
/// A copy costs O(1). A change copies only a few small nodes, even while other copies exist.
public struct StoredUsers: Equatable, Sendable {
    /// The number and the size of some users.
    public struct Usage: Equatable, Sendable {
        /// The number of users.
        public var count = 0
        /// The sum of their ``StoredUser/byteCount``.
        public var bytes = 0

        /// An estimate of the bytes that these users take in the memory of a node.
        public var memoryBytes: Int { 768 * count + 3 * bytes }

        /// Creates the usage of no users.
        public init() {}
    }

    /// The usage of all accounts together.
    public private(set) var total = Usage()

    private var users = NameTree<StoredUser>()
    private var namesByNKey = NameTree<ByteString>()
    private var namesByAccessKey = NameTree<ByteString>()
    private var namesByAccount = NameTree<ByteString>()
    private var usages = NameTree<Usage>()

    /// Creates a table with these users, which keep their revisions.
    public init(_ users: [StoredUser] = []) {
        for user in users { insert(user) }
    }

    /// The number of users.
    public var count: Int { total.count }
    /// Whether there are no users.
    public var isEmpty: Bool { users.isEmpty }
    /// Whether a user has an NKey.
    public var hasNKeys: Bool { !namesByNKey.isEmpty }

    /// The accounts that have users, in order.
    public var accounts: [AccountName] {
        var found: [AccountName] = []
        usages.visit(after: nil) { key, _ in
            if let account = AccountName(key) { found.append(account) }
            return true
        }
        return found
    }

    /// The user with this name.
    public subscript(name: ByteString) -> StoredUser? { users[name] }

    /// The user with this public NKey.
    public func user(withNKey key: String) -> StoredUser? {
        namesByNKey[ByteString(key)].flatMap { users[$0] }
    }

    /// The user who has an access key with this ID.
    public func user(withAccessKey id: ByteString) -> StoredUser? {
        namesByAccessKey[id].flatMap { users[$0] }
    }

    /// The users with another name who have the NKey or an access key of `user`.
    public func rivals(of user: StoredUser) -> [StoredUser] {
        let holders =
            [user.nkey.flatMap(self.user(withNKey:))]
            + user.accessKeys.map { self.user(withAccessKey: $0.id) }
        return holders.compactMap { $0?.name == user.name ? nil : $0 }
    }

    /// The number and the size of an account's users.
    public func usage(of account: AccountName) -> Usage { usages[ByteString(account)] ?? Usage() }

    /// Returns up to `limit` users whose names follow `name`, in order; of all accounts for `nil`.
    public func page(
        of account: AccountName? = nil,
        after name: ByteString? = nil,
        limit: Int
    ) -> [StoredUser] {
        var found: [StoredUser] = []
        guard limit > 0 else { return found }
        guard let account else {
            users.visit(after: name) { _, user in
                found.append(user)
                return found.count < limit
            }
            return found
        }
        namesByAccount.visit(after: Self.key(account, name ?? "")) { _, member in
            guard let user = users[member], user.account == account else { return false }
            found.append(user)
            return found.count < limit
        }
        return found
    }

    /// Counts an account's names that contain `text`, and returns those at `positions` among them.
    public func names(
        of account: AccountName,
        containing text: ByteString,
        at positions: Range<Int>
    ) -> (names: [ByteString], total: Int) {
        var names: [ByteString] = []
        var position = 0
        visitNames(of: account) { name in
            guard Self.name(name, contains: text) else { return true }
            if positions.contains(position) { names.append(name) }
            position += 1
            return position < positions.upperBound || !text.isEmpty
        }
        return (names, text.isEmpty ? usage(of: account).count : position)
    }

    /// Whether a search for `text` finds a name; an empty text finds all.
    public static func name(_ name: ByteString, contains text: ByteString) -> Bool {
        text.isEmpty || name.utf8.indices.contains { name.utf8[$0...].starts(with: text.utf8) }
    }

    /// Visits the names of an account's users in order, until `body` returns `false`.
    public func visitNames(of account: AccountName, _ body: (ByteString) -> Bool) {
        let start = Self.key(account, "")
        var remaining = usage(of: account).count
        namesByAccount.visit(after: start) { _, name in
            remaining -= 1
            return remaining >= 0 && body(name)
        }
    }

    /// Adds or edits a user, with a revision that is higher than any that its name has had.
    ///
    /// The caller has checked that the user has no ``rivals(of:)``.
    public mutating func put(_ user: StoredUser, revision: UInt64) {
        var user = user
        user.revision = revision
        user.firstRevision = revision
        // A standby can get a removal and the next addition of that name as one edit.
        if let old = users[user.name], old.id == user.id { user.firstRevision = old.firstRevision }
        insert(user)
    }

    /// Adds or replaces a user that already has its revisions, as in a checkpoint.
    public mutating func insert(_ user: StoredUser) {
        remove(user.name)
        index(user, isPresent: true)
    }

    /// Removes and returns the user with this name.
    @discardableResult
    public mutating func remove(_ name: ByteString) -> StoredUser? {
        guard let user = users[name] else { return nil }
        index(user, isPresent: false)
        return user
    }

    /// Compares the users, which takes time in proportion to their number.
    public static func == (left: Self, right: Self) -> Bool {
        left.total == right.total && left.users == right.users
    }

    /// Checks the indexes and the usages against the users, in linear time.
    package func checkConsistency() {
        let rebuilt = StoredUsers(page(limit: .max))
        checkCount("usage of all users", kept: total, found: rebuilt.total)
        invariant(usages == rebuilt.usages, "the usage of an account differs from its users")
        invariant(namesByAccount == rebuilt.namesByAccount, "the users by account are wrong")
        invariant(namesByNKey == rebuilt.namesByNKey, "the users by NKey are wrong")
        invariant(namesByAccessKey == rebuilt.namesByAccessKey, "the users by access key are wrong")
    }

    private mutating func index(_ user: StoredUser, isPresent: Bool) {
        let name: ByteString? = isPresent ? user.name : nil
        users.set(isPresent ? user : nil, for: user.name)
        namesByAccount.set(name, for: Self.key(user.account, user.name))
        if let key = user.nkey { namesByNKey.set(name, for: ByteString(key)) }
        for key in user.accessKeys { namesByAccessKey.set(name, for: key.id) }
        let sign = isPresent ? 1 : -1
        let bytes = sign * user.byteCount
        var own = usage(of: user.account)
        own.count += sign
        own.bytes += bytes
        usages.set(own == Usage() ? nil : own, for: ByteString(user.account))
        total.count += sign
        total.bytes += bytes
    }

    /// A space sorts before every byte of an account's name, so the account's keys are adjacent.
    private static func key(_ account: AccountName, _ name: ByteString) -> ByteString {
        var bytes = Array(account.utf8)
        bytes.append(0x20)
        bytes.append(contentsOf: name.utf8)
        return ByteString(bytes: bytes)
    }
}
