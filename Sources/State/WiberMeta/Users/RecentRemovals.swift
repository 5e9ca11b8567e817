public import WiberBase

/// The latest removals of users, with which the meta leader recognizes a delayed addition.
///
/// They are not replicated state. A command that is older than the oldest known removal is refused.
public struct RecentRemovals: Sendable {
    /// Each account has its own history, so that it cannot push out the removals of another.
    private struct History: Sendable {
        var newer: [ByteString: LogIndex] = [:]
        var older: [ByteString: LogIndex] = [:]
        /// The last entry whose removals were forgotten.
        var forgotten = LogIndex.zero
    }

    /// The number of accounts, or of an account's newer names, at which older ones are forgotten.
    static let countMax = 4_096

    private var histories: [AccountName: History] = [:]
    private var start: LogIndex

    /// Creates a list that knows nothing about the entries up to `start`.
    init(after start: LogIndex) { self.start = start }

    /// Notes the removals of a committed command, including those of users that did not exist.
    mutating func note(_ command: UserCommand, at index: LogIndex) {
        if histories.count > Self.countMax { self = RecentRemovals(after: index) }
        var history = histories.removeValue(forKey: command.account) ?? History()
        for case .remove(let name, _) in command.changes { history.newer[name] = index }
        if history.newer.count >= Self.countMax {
            history = History(older: history.newer, forgotten: history.older.values.max() ?? .zero)
        }
        histories[command.account] = history
    }

    /// Refuses a command that adds a user who may have been removed since it was sent.
    public func refusal(of command: UserCommand) -> CommandRefusal? {
        let history = histories[command.account] ?? History()
        for change in command.changes {
            guard case .add = change else { continue }
            let name = change.name
            let removal = history.newer[name] ?? history.older[name] ?? history.forgotten
            if max(removal, start) > command.basis { return .userChanged(name) }
        }
        return nil
    }
}
