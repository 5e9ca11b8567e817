import WiberAuth
import WiberBase
import WiberLog
import WiberMeta
import WiberShardContext

/// The topics that a salvaged meta log describes, including its uncommitted tail.
struct TopicCatalog {
    /// The cluster's state up to the first lost entry that no checkpoint replaces.
    private(set) var state = MetaState()
    private var cursor = MetaCursor()
    /// Whether entries are missing before the last readable one, and no checkpoint replaces them.
    var hasGap: Bool { cursor.awaitsCheckpoint }
    /// Whether entries after the last readable one are lost, or may be.
    private(set) var isEndLost = false
    private var configurations: [GroupID: TopicConfiguration] = [:]
    private var accountRecords: [AccountName: AccountRecord] = [:]
    /// The roles that were stored after a lost entry.
    private var lateRoles: [AccountName: AccountRole] = [:]
    /// The stored users, with the changes after a lost entry.
    private(set) var users = StoredUsers()
    /// The index of the last such change of each user.
    private var lateRevisions: [AccountName: [ByteString: UInt64]] = [:]
    private var deletedGroups: Set<GroupID> = []
    private var deletedNames: Set<TopicName> = []
    /// The names of the topics that have a replica in the data directory.
    private var localNames: [GroupID: TopicName] = [:]

    init(_ log: LogSalvage) throws {
        for group in log.groups where group.id != .meta {
            localNames[group.id] = TopicName(qualified: group.name ?? "topic-\(group.id)")
        }
        guard let meta = log.groups.first(where: { $0.id == .meta }) else { return }
        let end = try meta.forEachChunk { chunk in
            for change in cursor.apply(chunk, to: &state) ?? [] { apply(change) }
            guard hasGap else {
                users = state.users
                return
            }
            if let command = MetaCommand(chunk) {
                applyAfterGap(command, as: GroupID(chunk.header.index.rawValue))
            } else if let piece = CheckpointPiece(chunk) {
                for topic in piece.topics { configurations[topic.group] = topic.configuration }
                deletedNames.formUnion(piece.deletedNames)
                for account in piece.accounts { keep(account) }
                for user in piece.users { keep(user) }
                for (account, role) in piece.roles { lateRoles[account] = role }
            }
        }
        isEndLost = end.isLost
    }

    /// The topics by name; `isGuessed` marks a replica whose configuration is lost.
    var topics: [(group: GroupID, configuration: TopicConfiguration, isGuessed: Bool)] {
        var byName: [TopicName: (GroupID, TopicConfiguration, Bool)] = [:]
        // Of two topics with one name, the older one was deleted by an entry that is lost.
        for group in Set(configurations.keys).union(localNames.keys).sorted()
        where !deletedGroups.contains(group) {
            let topic =
                configurations[group]
                ?? TopicConfiguration(localNames[group] ?? "", replicas: 1)
            byName[topic.qualifiedName] = (group, topic, configurations[group] == nil)
        }
        return byName.keys.sorted().compactMap { byName[$0] }.map { ($0.0, $0.1, $0.2) }
    }

    /// The names of deleted topics that were not created again, in order.
    var deleted: [TopicName] {
        deletedNames.subtracting(topics.map { $0.configuration.qualifiedName }).sorted()
    }

    /// The newest role of each account that has one.
    var roles: [AccountName: AccountRole] { state.roles.merging(lateRoles) { $1 } }

    /// The newest JWT of each account, ordered by name.
    var accounts: [AccountRecord] { accountRecords.values.sorted { $0.name < $1.name } }

    /// Forgets all users, and any claim to have those of a primary.
    mutating func dropUsers() {
        users = StoredUsers()
        for (account, old) in roles where old.users.areCopies {
            var role = old
            role.users = .missing
            lateRoles[account] = role
        }
    }

    private mutating func keep(_ record: AccountRecord) {
        guard record.issuedAt >= accountRecords[record.name]?.issuedAt ?? 0 else { return }
        accountRecords[record.name] = record
    }

    /// Keeps a user, unless a command between the pieces of its checkpoint has changed it.
    private mutating func keep(_ user: StoredUser) {
        guard user.revision >= lateRevisions[user.account]?[user.name] ?? 0 else { return }
        if let key = user.nkey, let holder = users.user(withNKey: key) {
            guard holder.revision <= user.revision else { return }
            users.remove(holder.name)
        }
        users.insert(user)
    }

    private mutating func keep(_ command: UserCommand, revision: UInt64) {
        for change in command.changes {
            lateRevisions[command.account, default: [:]][change.name] = revision
            if var user = change.user {
                user.revision = revision
                keep(user)
            } else if users[change.name]?.account == command.account {
                users.remove(change.name)
            }
        }
    }

    private mutating func apply(_ change: MetaChange) {
        switch change {
        case .topicCreated(let group), .topicUpdated(let group, _), .topicMoved(let group):
            configurations[group] = state.topic(group)?.configuration
        case .topicDeleted(let record): delete(record.group)
        case .accountStored(let record): keep(record)
        case .checkpointLoaded(let names):
            lateRoles = [:]
            deletedNames.formUnion(names)
            for group in Set(configurations.keys).union(localNames.keys).sorted()
            where group.rawValue <= cursor.index.rawValue && state.topic(group) == nil {
                delete(group)
            }
            for topic in state.allTopics { configurations[topic.group] = topic.configuration }
        case _: break
        }
    }

    /// Applies a command that follows a lost entry, without the checks of `MetaState`.
    ///
    /// The command may depend on the lost one, so those checks could reject it although it is
    /// valid.
    private mutating func applyAfterGap(_ command: MetaCommand, as group: GroupID) {
        switch command {
        case .createTopic(let topic, _), .lostTopic(let topic):
            // A repeated command creates nothing, and must not hide the topic that has the data.
            let isRepeated =
                localNames[group] == nil
                && localNames.contains {
                    $0.value == topic.qualifiedName && !deletedGroups.contains($0.key)
                }
            if !isRepeated { configurations[group] = topic }
        case .updateTopic(let updated, _, let topic): configurations[updated] = topic
        case .restored(let restored):
            configurations[restored]?.endRestore()
            if let topic = configurations[restored], topic.startsParked {
                configurations[restored] = topic.parked
            }
        case .failover(let command):
            if case .setRole(let role) = command.action { lateRoles[command.account] = role }
            // Under its old name, the topic would count as deleted.
            if case .save(let saved, _) = command.action, let topic = configurations[saved] {
                let epoch = state.role(of: topic.account).epoch
                configurations[saved] = topic.asSaved(saved, epoch: epoch)
            }
        case .deleteTopic(let deleted): delete(deleted)
        case .storeAccount(let record): keep(record)
        case .changeUsers(let change): keep(change, revision: group.rawValue)
        case .expireTopic(let expired, _), .abandonRestore(let expired):
            if localNames[expired] == nil { delete(expired) }
        case _: break
        }
    }

    private mutating func delete(_ group: GroupID) {
        deletedGroups.insert(group)
        if let topic = configurations.removeValue(forKey: group) {
            deletedNames.insert(topic.qualifiedName)
        }
    }
}
