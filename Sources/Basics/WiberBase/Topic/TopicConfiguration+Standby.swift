/// Topics that mirror an origin on a remote, to take its place later
/// (docs/design/standby.md#following-a-primary).
extension TopicConfiguration {
    /// The name of the topic whose leader makes its account follow a primary cluster.
    public static let supervisorName: ByteString = "$STANDBY"

    /// Creates the topic that follows a primary's topic, whose log has the `identity`.
    public init(
        following origin: TopicConfiguration,
        on remote: ByteString,
        supervisor: GroupID,
        seed: GroupID? = nil,
        identity: UniqueID,
        in account: AccountName
    ) {
        let own = origin.portable(in: account)
        self.init(storageFor: own)
        phase = .following(own, remote: remote, supervisor: supervisor, seed: seed)
        mirrorOrigin(on: remote, identity: identity)
    }

    /// Creates the topic into which a stream migrates; `identity` identifies that stream.
    public init(
        migrating origin: TopicConfiguration,
        on remote: ByteString,
        verifiedBefore: Sequence,
        identity: UniqueID,
        in account: AccountName
    ) {
        let own = origin.portable(in: account)
        self.init(storageFor: own)
        phase = .migrating(own, remote: remote, verifiedBefore: verifiedBefore)
        mirrorOrigin(on: remote, identity: identity)
        // A supervisor repeats every deletion. A migration does so only while its command runs.
        retention.maxAge = own.retention.maxAge
        allowsTimeToLive = own.allowsTimeToLive
        timeToLiveDefault = own.timeToLiveDefault
        allowsRollup = own.allowsRollup
        keepFrom = own.keepFrom
        if own.stream.retentionPolicy == .limits, !own.stream.discardsNewPerSubject {
            retention.maxPerSubject = own.retention.maxPerSubject
        }
    }

    /// Creates a topic that only stores the messages of a topic with the settings `own`.
    ///
    /// It gets only the settings that are listed here, so that a new setting stays without effect
    /// while a topic is inert.
    init(storageFor own: TopicConfiguration) {
        self.init(own.qualifiedName, replicas: own.replicas)
        subjects = []
        description = own.description
        ownSubject = own.ownSubject
        replicaGoal = own.replicaGoal
        placement = own.placement
        dedupKey = own.dedupKey
        dedupWindow = own.dedupWindow
        compression = own.compression
        localRetention = own.localRetention
        stream.isMemory = own.stream.isMemory
        stream.overhead = own.stream.overhead
        stream.storesSubjects = own.stream.storesSubjects
        stream.allowsDirectGet = own.stream.allowsDirectGet
    }

    private mutating func mirrorOrigin(on remote: ByteString, identity: UniqueID) {
        var origin = Origin(name: name)
        origin.remote = remote
        origin.mode = .passive
        stream.copying.mirror = origin
        restoredFrom = identity
    }

    /// Returns the ``portable`` settings for a topic of `account`.
    func portable(in account: AccountName) -> TopicConfiguration {
        var topic = portable
        topic.account = account
        return topic
    }

    /// The settings that a backup or a standby gets, without those that hold only in this cluster.
    public var portable: TopicConfiguration {
        var topic = intended
        (topic.restoredFrom, topic.borrowed) = (nil, BorrowedArchive())
        topic.fork = nil
        topic.saved = nil
        topic.endRestore()
        return topic
    }

    /// The settings after a promotion, or `nil` if the topic is not inert or is being restored.
    public var promoted: TopicConfiguration? {
        guard var topic = storedSettings else { return nil }
        topic.keepLocalState(of: self)
        return topic.startsParked ? topic.parked : topic
    }

    /// The primary cluster's remote, if this is the topic that supervises an account's standby.
    public var primary: ByteString? {
        guard name == Self.supervisorName, let remote = stream.copying.sources.first?.remote,
            !remote.isEmpty
        else { return nil }
        return remote
    }

    /// The name of the topic that this one is a part of, and with which it must be moved.
    public var owner: ByteString? { intended.delayTarget }

    /// Whether Wiber has created the topic for its own use.
    public var isInternal: Bool { isHidden || name.starts(with: TopicKind.mqtt.namePrefix) }

    /// Whether the lists of the JetStream API omit the topic, because no tool may copy it alone.
    public var isHidden: Bool { owner != nil || primary != nil }
}
