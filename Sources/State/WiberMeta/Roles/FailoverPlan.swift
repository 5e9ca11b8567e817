import WiberBase

/// The effects of a ``FailoverCommand`` on the metadata (docs/design/standby.md#roles-and-epochs).
///
/// The leader's check and every node's application make the same plan, so they cannot disagree.
struct FailoverPlan {
    private static let outdated = RoleRefusal("Another command has changed the account. Try again.")

    private let state: MetaState
    private let account: AccountName
    private let old: AccountRole

    /// The account's next role, if it changes.
    private(set) var role: AccountRole?
    /// The topics with new settings or a new time of creation.
    private(set) var changed: [TopicRecord] = []
    private(set) var deleted: [GroupID] = []

    init(_ command: FailoverCommand, in state: MetaState) throws(RoleRefusal) {
        self.state = state
        account = command.account
        old = state.role(of: account)
        guard command.version == old.version else { throw Self.outdated }
        switch command.action {
        case .setRole(let new): try change(to: new)
        case .noteEnds(let ends): note(ends)
        case .adopt(let group, let history): try adopt(topic(group), as: history)
        case .save(let group, let successor): try save(topic(group), for: successor)
        case .finishSaving(let group, let count): try finishSaving(topic(group), count: count)
        case .activate(let group): try activate(topic(group))
        }
    }

    private func topic(_ group: GroupID) throws(RoleRefusal) -> TopicRecord {
        guard let record = state.topic(group), record.configuration.account == account,
            record.configuration.primary == nil
        else { throw Self.outdated }
        return record
    }

    // MARK: Roles

    private mutating func change(to new: AccountRole) throws(RoleRefusal) {
        role = new
        role?.version = old.version + 1
        guard new.state != old.state || new.followed != old.followed else { return }
        // The deletion of the supervisor does not change the role's version.
        if new.state == .switching, state.supervisor(of: account) == nil { throw .stopped }
        let topics = state.topics(of: account)
        if new.state == .closed, !new.isSuperseded,
            let busy = topics.first(where: \.configuration.isProvisional)
        {
            throw RoleRefusal(
                "Topic \(busy.configuration.name) is being restored or migrated. Finish that first."
            )
        }
        for record in topics {
            let topic = record.configuration
            if new.state == .primary {
                if topic.isFrozen { thaw(record) }
            } else if new.state == .promoting {
                guard topic.history != nil else { continue }
                try checkSubjects(of: record)
                freeze(record, keepsFork: false)
            } else if topic.isSupervised {
                if topic.history?.low != new.followed { freeze(record) }
            } else if new.isDemoted, !old.isDemoted, !topic.isProvisional {
                if Mutant.closedTopicsStayActive.isOn { continue }
                freeze(record)
            }
        }
        if new.state == .primary, let supervisor = state.supervisor(of: account) {
            deleted = [supervisor]
        }
    }

    private func checkSubjects(of record: TopicRecord) throws(RoleRefusal) {
        guard let topic = record.configuration.promoted,
            let text = state.refusal(ofSubjects: topic.subjects, in: account, record.group)?.text
        else { return }
        throw RoleRefusal("Nothing was promoted, because of topic \(topic.name). \(text)")
    }

    private mutating func freeze(_ record: TopicRecord, keepsFork: Bool = true) {
        var new = record
        new.configuration = record.configuration.frozen(history: state.identity(of: record))
        if !keepsFork { new.configuration.fork = nil }
        changed.append(new)
    }

    private mutating func thaw(_ record: TopicRecord) {
        guard let history = record.configuration.history, let topic = record.configuration.promoted
        else { return }
        var new = record
        new.configuration = topic
        if old.state == .promoting {
            new.configuration.restoredFrom = history
            // Readers take the time of creation for a promise that no sequence is used twice.
            new.created = old.isPlanned ? Timestamp(history.high) : old.promotedAt
        }
        changed.append(new)
    }

    private mutating func note(_ ends: [GroupID: Sequence]) {
        for (group, end) in ends.sorted(by: { $0.key < $1.key }) {
            guard var record = try? topic(group),
                case .frozen(_, let history) = record.configuration.phase
            else { continue }
            record.configuration.fork = TopicConfiguration.Fork(history: history, end: end)
            changed.append(record)
        }
    }

    // MARK: The way back

    private mutating func adopt(_ record: TopicRecord, as history: UniqueID) throws(RoleRefusal) {
        guard old.isFollowing, history.low == old.followed, record.configuration.isFrozen,
            let supervisor = state.supervisor(of: account)
        else { throw Self.outdated }
        var new = record
        new.configuration = TopicConfiguration(
            following: record.configuration,
            on: old.remote,
            supervisor: supervisor,
            identity: history,
            in: account
        )
        new.configuration.keepLocalState(of: record.configuration)
        new.configuration.restoredFrom = history
        new.configuration.fork = nil
        changed = [new]
    }

    private mutating func save(
        _ record: TopicRecord,
        for successor: TopicConfiguration.Successor
    ) throws(RoleRefusal) {
        let topic = record.configuration
        guard old.isFollowing, topic.name == successor.name else { throw Self.outdated }
        guard !topic.isRestoring else {
            throw RoleRefusal(
                "It is being restored in this cluster. Finish that, or delete it here."
            )
        }
        let plain = topic.asSaved(record.group, epoch: old.epoch, successor: successor)
        guard state.group(named: plain.qualifiedName) == nil else {
            throw RoleRefusal("Its messages cannot be saved, because topic \(plain.name) exists.")
        }
        var new = record
        new.configuration = plain
        changed.append(new)
        // An active queue would otherwise release its messages into the successor.
        guard topic.history == nil else { return }
        for part in state.parts(of: topic) where part.configuration.history == nil {
            try save(part, for: TopicConfiguration.Successor(name: part.configuration.name))
        }
    }

    private mutating func finishSaving(_ record: TopicRecord, count: UInt64) throws(RoleRefusal) {
        guard case .saved(let settings, .some) = record.configuration.phase else {
            throw Self.outdated
        }
        guard count > 0 else { return deleted.append(record.group) }
        var new = record
        new.configuration.phase = .saved(settings, successor: nil)
        new.configuration.saved?.count = count
        changed = [new]
    }

    // MARK: Parked topics

    private mutating func activate(_ record: TopicRecord) throws(RoleRefusal) {
        guard record.configuration.awaitsActivation else { throw Self.outdated }
        let topic = record.configuration
        if topic.isSavedDelayQueue || topic.saved != nil && old.refusesTopics {
            throw RoleRefusal(topic.inertText)
        }
        guard !old.refusesTopics else { throw RoleRefusal(MetaState.closedText) }
        if let owner = record.configuration.owner {
            throw RoleRefusal("A delay queue is activated with its topic. Activate topic \(owner).")
        }
        for var part in [record] + state.parts(of: topic)
        where part.configuration.awaitsActivation {
            part.configuration.changeStoredSettings { $0.startsParked = false }
            try checkSubjects(of: part)
            part.configuration = part.configuration.promoted ?? part.configuration
            if let text = state.refusal(ofCopying: part.configuration) { throw RoleRefusal(text) }
            changed.append(part)
        }
    }
}
