extension TopicConfiguration {
    /// The step of its life that a topic is in (docs/design/standby.md#following-a-primary,
    /// docs/design/standby.md#roles-and-epochs).
    ///
    /// In every phase but ``active``, the topic is *inert*. Except during a restore, an inert topic
    /// runs with a few settings only, and its phase stores those that it gets when it is active.
    ///
    /// | From                      | Event                              | To               |
    /// |---------------------------|------------------------------------|------------------|
    /// | restoring                 | The restore ends.                  | active or parked |
    /// | migrating, following      | The topic alone is promoted.       | active or parked |
    /// | following                 | Its account's promotion begins.    | frozen           |
    /// | following                 | Its account gets another primary.  | frozen           |
    /// | active, parked, saved     | Its account is closed.             | frozen           |
    /// | frozen                    | Its account becomes a primary.     | active or parked |
    /// | frozen                    | The primary has continued its log. | following        |
    /// | any phase but restoring   | The primary has another log.       | saved            |
    /// | parked, saved             | A user activates it.               | active           |
    ///
    /// ``TopicConfiguration/startsParked`` decides between active and parked. A topic that has been
    /// saved keeps its ``TopicConfiguration/saved`` record, and becomes saved instead of parked.
    public enum Phase: Equatable, Sendable {
        /// The topic uses all its settings.
        case active
        /// The topic receives a backup. It accepts no publishes, and deletes no messages.
        ///
        /// A restore that cannot be resumed has a `receiver`. The topic is deleted if that node
        /// stops receiving the restore (docs/design/backups.md#nats-snapshots).
        case restoring(receiver: NodeID?)
        /// The topic repeats its origin on a primary cluster exactly, and deletes nothing itself.
        ///
        /// The leader of the topic `supervisor` keeps it current. It copies the messages that both
        /// clusters share from the saved topic `seed`.
        indirect case following(
            TopicConfiguration,
            remote: ByteString,
            supervisor: GroupID,
            seed: GroupID?
        )
        /// The topic mirrors its origin for `wiber migrate`.
        ///
        /// That command has compared the messages before `verifiedBefore` with the origin's.
        indirect case migrating(TopicConfiguration, remote: ByteString, verifiedBefore: Sequence)
        /// The topic waits for a change of its account's role. `history` identifies its log.
        indirect case frozen(TopicConfiguration, history: UniqueID)
        /// The topic waits for `wiber topic activate`.
        indirect case parked(TopicConfiguration)
        /// The topic was renamed to keep the messages that exist only in this cluster.
        ///
        /// It has a `successor` until that topic has copied the shared messages.
        indirect case saved(TopicConfiguration, successor: Successor?)
    }

    // MARK: Groups of phases

    /// Whether no part of a node may send, fire, consume or write for the topic.
    @inlinable public var isInert: Bool { if case .active = phase { false } else { true } }

    /// Whether the phase is ``Phase/restoring(receiver:)``.
    @inlinable public var isRestoring: Bool { if case .restoring = phase { true } else { false } }

    /// Whether the topic follows a primary, under the supervisor of its account.
    @inlinable public var isSupervised: Bool { if case .following = phase { true } else { false } }

    /// Whether the topic is inert until the role of its account changes, and copies nothing.
    public var isFrozen: Bool { if case .frozen = phase { true } else { false } }

    /// Whether the topic is inert, and lacks every setting that could make a node act for it.
    @inlinable public var hasStoredSettings: Bool { isInert && !isRestoring }

    /// Whether the topic mirrors an origin on a remote, and can be promoted to take its place.
    public var isStandby: Bool {
        switch phase {
        case .following, .migrating: true
        case .active, .restoring, .frozen, .parked, .saved: false
        }
    }

    /// Whether the topic takes no writes yet, so that its deletion loses nothing of its own.
    public var isProvisional: Bool { isRestoring || isStandby }

    /// Whether the topic is parked or saved, so that `wiber topic activate` applies to it.
    public var awaitsActivation: Bool {
        switch phase {
        case .parked, .saved: true
        case .active, .restoring, .following, .migrating, .frozen: false
        }
    }

    /// Whether the topic only keeps its messages, and receives none from any source.
    public var isDormant: Bool { isFrozen || awaitsActivation }

    // MARK: The data of phases

    /// The settings that the topic gets when it becomes active; `nil` if it has them already.
    public var storedSettings: TopicConfiguration? {
        switch phase {
        case .active, .restoring: nil
        case .following(let settings, _, _, _), .migrating(let settings, _, _),
            .frozen(let settings, _), .parked(let settings), .saved(let settings, _):
            settings
        }
    }

    /// The settings that the topic has while it is active.
    public var intended: TopicConfiguration { storedSettings ?? self }

    /// The name of the remote that has the origin of a standby topic.
    public var standbyRemote: ByteString? {
        switch phase {
        case .following(_, let remote, _, _), .migrating(_, let remote, _): remote
        case .active, .restoring, .frozen, .parked, .saved: nil
        }
    }

    /// The topic whose leader keeps a following topic current.
    public var supervisor: GroupID? {
        if case .following(_, _, let supervisor, _) = phase { supervisor } else { nil }
    }

    /// The topic that takes the place of a saved one, until it has the shared messages.
    public var successor: Successor? {
        if case .saved(_, let successor) = phase { successor } else { nil }
    }

    /// The identity of the log that a frozen or a following topic has; `nil` for any other topic.
    public var history: UniqueID? {
        switch phase {
        case .frozen(_, let history): history
        case .following: restoredFrom
        case .active, .restoring, .migrating, .parked, .saved: nil
        }
    }

    /// Changes the ``storedSettings``, if the phase has any.
    public mutating func changeStoredSettings(_ change: (inout TopicConfiguration) -> Void) {
        guard var new = storedSettings else { return }
        change(&new)
        switch phase {
        case .active, .restoring: break
        case .following(_, let remote, let supervisor, let seed):
            phase = .following(new, remote: remote, supervisor: supervisor, seed: seed)
        case .migrating(_, let remote, let verified):
            phase = .migrating(new, remote: remote, verifiedBefore: verified)
        case .frozen(_, let history): phase = .frozen(new, history: history)
        case .parked: phase = .parked(new)
        case .saved(_, let successor): phase = .saved(new, successor: successor)
        }
    }

    /// Makes a restoring topic active, and leaves any other phase as it is.
    public mutating func endRestore() {
        if isRestoring { phase = .active }
    }
}
