public import WiberAuth
public import WiberBase

/// The names of the users that changed last, so that a standby need not compare all
/// (docs/design/backups.md#copied-users).
///
/// Each node derives it from the entries that it has applied. A version is an index in the meta log,
/// and so means the same on all nodes.
public struct UserJournal: Sendable {
    private struct History: Sendable {
        var entries: [(version: UInt64, name: ByteString)] = []
        /// The last version of which changes are unknown.
        var forgotten: UInt64
    }

    /// The number of an account's entries at which the older half is forgotten.
    static let entriesMax = 4_096

    private var histories: [AccountName: History] = [:]
    private var start: UInt64 = 0

    /// Creates the journal of an empty log.
    public init() {}

    /// Notes the changes with which one entry has turned the users `old` into those of `state`.
    public mutating func note(_ changes: [MetaChange], from old: StoredUsers, to state: MetaState) {
        for case .usersChanged(let names) in changes {
            guard let names else {
                histories = [:]
                start = state.usersRevision
                continue
            }
            for name in names {
                guard let user = state.users[name] ?? old[name] else { continue }
                var history =
                    histories.removeValue(forKey: user.account) ?? History(forgotten: start)
                history.entries.append((version: state.usersRevision, name: name))
                if history.entries.count >= Self.entriesMax {
                    history.forgotten = history.entries[Self.entriesMax / 2 - 1].version
                    history.entries.removeFirst(Self.entriesMax / 2)
                }
                histories[user.account] = history
            }
        }
    }

    /// A version after which no user of an account has changed.
    public func version(of account: AccountName) -> UInt64 {
        histories[account]?.entries.last?.version ?? start
    }

    /// Returns the sorted names that have changed after a version, or `nil` if they are forgotten.
    public func names(of account: AccountName, since version: UInt64) -> [ByteString]? {
        let history = histories[account] ?? History(forgotten: start)
        guard version >= history.forgotten else { return nil }
        let later = history.entries.reversed().prefix(while: { $0.version > version })
        return Set(later.map { $0.name }).sorted()
    }
}
