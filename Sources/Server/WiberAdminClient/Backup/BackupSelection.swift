package import WiberBase
import WiberNodeClient

/// Chooses the topics of a backup that a restore uses.
package struct BackupSelection: CustomStringConvertible {
    /// The only topic, as `name` or `account/name`; `nil` for all.
    package var topic: String?
    /// The only account of the backup; `nil` for all.
    package var account: AccountName?
    /// Whether each topic goes into the account that it had, and not into that of the client.
    package var keepsAccounts = false
    /// Whether only the stored users are wanted.
    package var omitsTopics = false
    private var firstAccount: AccountName?

    /// Selects all topics.
    package init() {}

    /// The wanted topics, for a sentence that says that there are none.
    package var description: String {
        let all = omitsTopics ? "any stored users" : "any topics"
        return (topic.map { "topic \($0)" } ?? all) + (account.map { " of account \($0)" } ?? "")
    }

    /// Returns whether a topic of the backup is wanted, or may be the delay queue of one.
    package func includes(_ name: TopicName) -> Bool {
        guard !omitsTopics, account == nil || account == name.account else { return false }
        guard let wanted = topic.map({ TopicName(qualified: $0, default: name.account) }) else {
            return true
        }
        return name == wanted
            || name == TopicName(DelayQueue.name(for: wanted.name), in: wanted.account)
    }

    /// Returns whether the stored users of an account belong to the selected part of the backup.
    func includesUsers(of name: AccountName) -> Bool {
        topic == nil && (account == nil || account == name)
    }

    /// Returns whether the user has asked for a topic by its name.
    func names(_ name: TopicName) -> Bool {
        topic.map { TopicName(qualified: $0, default: name.account) } == name
    }

    /// Like ``includes(_:)``, for each topic of the backup in turn.
    ///
    /// - Throws: ``ClientError`` if topics of two accounts would end up in one.
    package mutating func admit(_ name: TopicName) throws -> Bool {
        guard includes(name) else { return false }
        try admit("topics", of: name.account)
        return true
    }

    /// Like ``admit(_:)``, for stored users.
    package mutating func admit(usersOf name: AccountName) throws -> Bool {
        guard includesUsers(of: name) else { return false }
        try admit("topics or users", of: name)
        return true
    }

    private mutating func admit(_ things: String, of name: AccountName) throws {
        let first = firstAccount ?? name
        firstAccount = first
        guard keepsAccounts || first == name else {
            throw ClientError.failed(
                .badArguments,
                "The backup has \(things) of the accounts \(first) and \(name). Choose one with"
                    + " --from-account, or restore each into its own with --all-accounts."
            )
        }
    }
}
