/// Topics that store data, but do nothing with it (decision 110).
extension TopicConfiguration {
    /// The part of another log that a topic's log starts with.
    public struct Fork: Equatable, Sendable {
        /// The identity of the other log: its topic's creation time, and its account's identity.
        public var history: UniqueID
        /// The first sequence that the logs do not share.
        public var end: Sequence

        /// Creates a fork from its fields.
        public init(history: UniqueID, end: Sequence) {
            self.history = history
            self.end = end
        }
    }

    /// The past of a topic that was renamed, so that a primary's topic could take its name.
    public struct Saved: Equatable, Sendable {
        /// The name with which the topic was created, and which its folder in the archive still has.
        public var name: ByteString
        /// The number of messages that existed only here; zero until they are counted.
        public var count: UInt64 = 0

        /// Creates the record of a topic whose messages are not counted yet.
        public init(name: ByteString) { self.name = name }
    }

    /// The standby topic that replaces a saved topic.
    public struct Successor: Equatable, Sendable {
        /// The maximum number of ``ranges``.
        public static let rangesMax = 1_024

        /// The name that the saved topic had.
        public var name: ByteString
        /// The primary's log, and the sequence from which the saved messages exist only here.
        public var fork = Fork(history: .zero, end: .zero)
        /// The sorted ranges in which the saved topic has every message that the primary has.
        public var ranges: [Range<Sequence>] = []

        /// Creates a successor that shares nothing.
        public init(name: ByteString) { self.name = name }
    }

    /// Whether no part of a node may send, fire, consume or write for the topic.
    ///
    /// Except during a restore, such a topic also lacks every setting that could ask for that.
    @inlinable public var isInert: Bool { isRestoring || standby != nil }

    /// Whether the topic is inert until the role of its account changes, and copies nothing.
    public var isFrozen: Bool { standby.map { $0.history != .zero } ?? false }

    /// Whether `wiber topic activate` would make the topic active.
    public var awaitsActivation: Bool { standby?.remote.isEmpty == true && !isFrozen }

    /// The identity of the log that a frozen or a supervised topic has; `nil` for any other topic.
    public var history: UniqueID? {
        isFrozen ? standby?.history : isSupervised ? restoredFrom : nil
    }

    /// The reason why an inert topic refuses a change, and the remedy.
    public var inertText: String {
        if isRestoring {
            return "Topic \(name) is being restored. Wait for `wiber restore` to finish."
        }
        if awaitsActivation {
            return "Topic \(name) is inert. To use it, run `wiber topic activate \(name)`."
        }
        return
            "Topic \(name) is \(isFrozen ? "closed" : "a standby") in this cluster. Connect to the primary."
    }

    /// The same topic with its settings stored away, and without a remote.
    public var inert: TopicConfiguration {
        var topic = TopicConfiguration(Standby(portable, on: ""), identity: .zero, in: account)
        topic.keepLocalState(of: self)
        return topic
    }

    /// Copies the fields that describe the topic's data in this cluster.
    public mutating func keepLocalState(of old: TopicConfiguration) {
        replicas = old.replicas
        replicaGoal = old.replicaGoal
        restoredFrom = old.restoredFrom
        borrowed = old.borrowed
        fork = old.fork
        saved = old.saved
    }
}
