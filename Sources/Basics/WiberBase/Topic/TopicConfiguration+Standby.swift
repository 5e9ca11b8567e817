extension TopicConfiguration {
    /// The state of an inert topic, which stores its settings and consumers but does not use them.
    ///
    /// A *standby topic* mirrors its origin on a remote (decision 94). A *frozen* topic waits for a
    /// change of its account's role, and a *parked* one for a user's command (decision 110).
    public struct Standby: Equatable, Sendable {
        /// A struct cannot contain itself, except through a list.
        private var box: [TopicConfiguration]
        /// The name of the remote that has the origin; empty if the topic is frozen or parked.
        public var remote: ByteString
        /// The topic whose leader keeps this one current; zero if `wiber migrate` does.
        public var supervisor = GroupID.zero
        /// The sequence before which `wiber migrate` has compared all messages with the origin's.
        public var verifiedBefore = Sequence.zero
        /// The identity of the log that a frozen topic has; zero in any other topic.
        public var history = UniqueID.zero
        /// The saved topic from which a standby topic copies what both clusters share; zero for none.
        public var seed = GroupID.zero
        /// The topic that takes the place of a saved one, until it has the shared messages.
        public var successor: Successor?

        /// The origin's settings.
        public var settings: TopicConfiguration {
            get { box[0] }
            set { box[0] = newValue }
        }

        /// Creates the state for an origin with these settings.
        public init(_ settings: TopicConfiguration, on remote: ByteString) {
            (box, self.remote) = ([settings], remote)
        }
    }

    /// The name of the topic whose leader makes its account follow a primary cluster.
    public static let supervisorName: ByteString = "$STANDBY"

    /// Creates the mirror that stands by for a topic, which `identity` tells from others of its name.
    ///
    /// It gets only the settings that are listed here, so that a new setting stays without effect
    /// until the promotion.
    public init(_ standby: Standby, identity: UniqueID, in account: AccountName) {
        var standby = standby
        var own = standby.settings.portable
        own.account = account
        standby.settings = own
        self.init(own.qualifiedName, replicas: own.replicas)
        (self.standby, restoredFrom, subjects) = (standby, identity, [])
        (description, ownSubject) = (own.description, own.ownSubject)
        (replicaGoal, placement) = (own.replicaGoal, own.placement)
        (dedupKey, dedupWindow) = (own.dedupKey, own.dedupWindow)
        (compression, localRetention) = (own.compression, own.localRetention)
        (stream.isMemory, stream.overhead) = (own.stream.isMemory, own.stream.overhead)
        stream.storesSubjects = own.stream.storesSubjects
        stream.allowsDirectGet = own.stream.allowsDirectGet
        guard !standby.remote.isEmpty else {
            stream.inheritedSubjects = [">"]
            return
        }
        var origin = Origin(name: own.name)
        (origin.remote, origin.mode) = (standby.remote, .passive)
        stream.copying.mirror = origin
        // A supervisor repeats every deletion. A migration does so only while its command runs.
        guard standby.supervisor == .zero else { return }
        (retention.maxAge, allowsTimeToLive) = (own.retention.maxAge, own.allowsTimeToLive)
        (timeToLiveDefault, allowsRollup) = (own.timeToLiveDefault, own.allowsRollup)
        keepFrom = own.keepFrom
        if own.stream.retentionPolicy == .limits, !own.stream.discardsNewPerSubject {
            retention.maxPerSubject = own.retention.maxPerSubject
        }
    }

    /// The settings that a backup or a standby gets, without those that hold only in this cluster.
    public var portable: TopicConfiguration {
        var topic = standby?.settings ?? self
        (topic.restoredFrom, topic.borrowed) = (nil, BorrowedArchive())
        topic.fork = nil
        topic.saved = nil
        topic.endRestore()
        return topic
    }

    /// The settings after a promotion, or `nil` if the topic is not inert or is being restored.
    public var promoted: TopicConfiguration? {
        guard var topic = standby?.settings else { return nil }
        topic.keepLocalState(of: self)
        return topic.isParked ? topic.inert : topic
    }

    /// Whether the topic repeats a topic of a primary cluster exactly, and deletes nothing itself.
    public var isSupervised: Bool { standby.map { $0.supervisor != .zero } ?? false }

    /// Whether the topic takes no writes yet, so that its deletion loses nothing of its own.
    public var isProvisional: Bool { isRestoring || standby?.remote.isEmpty == false }

    /// The primary cluster's remote, if this is the topic that supervises an account's standby.
    public var primary: ByteString? {
        guard name == Self.supervisorName, let remote = stream.copying.sources.first?.remote,
            !remote.isEmpty
        else { return nil }
        return remote
    }

    /// The name of the topic that this one is a part of, and with which it must be moved.
    public var owner: ByteString? {
        let topic = intended
        return topic.stream.queue?.part == .dead ? topic.queueName : topic.delayTarget
    }

    /// Whether Wiber has created the topic for its own use.
    public var isInternal: Bool { isHidden || name.starts(with: TopicKind.mqtt.namePrefix) }

    /// Whether the lists of the JetStream API omit the topic, because no tool may copy it alone.
    public var isHidden: Bool { owner != nil || primary != nil }

    /// The lowest feature level that can store these settings.
    public var level: FeatureLevel {
        if let standby, standby.settings.isParked || standby.remote.isEmpty || standby.seed != .zero
        {
            return .third
        }
        if isParked || fork != nil || saved != nil || intended.stream.queue != nil { return .third }
        let isNew =
            standby != nil || primary != nil || !borrowed.folders.isEmpty
            || stream.raisedMaxBytes > 0
        return isNew ? .second : stream.copying.level
    }
}
