public import WiberBase

/// The faults of a topic that only its leader sees, and that its reports carry.
///
///     field           encoding
///     refused         64 bits
///     unmatched       64 bits
///     firstUnmatched  64 bits
///     archiveProblem  a string
///     refusal         8 bits: 0 for none, or 1; then the outcome in 8 bits, the time and the
///                     streak in 64 bits each, and isOngoing in 8 bits
public struct TopicTrouble: Sendable, Equatable {
    /// The last publish that the leader has refused, other than for a failed condition.
    public struct Refusal: Sendable, Equatable {
        /// The reason.
        public var outcome: PublishOutcome
        /// The cluster time.
        public var time: Timestamp
        /// The number of refusals up to this one that were less than a minute apart.
        public var streak: UInt64 = 1
        /// Whether the topic's messages and settings have stayed the same since.
        public var isOngoing = true

        /// Creates the first refusal of a streak.
        public init(_ outcome: PublishOutcome, at time: Timestamp) {
            (self.outcome, self.time) = (outcome, time)
        }
    }

    /// The number of Unicode scalars of ``archiveProblem`` that other nodes get.
    private static let problemLengthMax = 1_024

    /// The publishes that the leader has refused since its node started.
    public var refused: UInt64 = 0
    /// The last of them.
    public var refusal: Refusal?
    /// The messages of a work queue that match no consumer.
    public var unmatched: UInt64 = 0
    /// The first of them.
    public var firstUnmatched = Sequence.zero
    /// The reason why messages cannot be read from the archive; empty if there is none.
    public var archiveProblem = ""

    /// Creates the state of a topic without faults.
    public init() {}

    func encode(into bytes: inout [UInt8]) {
        bytes.appendInteger(refused)
        bytes.appendInteger(unmatched)
        bytes.appendInteger(firstUnmatched.rawValue)
        bytes.appendString(String(archiveProblem.unicodeScalars.prefix(Self.problemLengthMax)))
        bytes.append(refusal == nil ? 0 : 1)
        guard let refusal else { return }
        bytes.append(refusal.outcome.rawValue)
        bytes.appendInteger(refusal.time.rawValue)
        bytes.appendInteger(refusal.streak)
        bytes.append(refusal.isOngoing ? 1 : 0)
    }

    static func decode(_ reader: inout ByteReader) throws(CodecError) -> TopicTrouble {
        var trouble = TopicTrouble()
        (trouble.refused, trouble.unmatched) = (try reader.integer(), try reader.integer())
        trouble.firstUnmatched = try reader.identifier()
        trouble.archiveProblem = try reader.string(limit: 4 * problemLengthMax)
        guard try reader.integer(UInt8.self) != 0 else { return trouble }
        let code = try reader.integer(UInt8.self)
        guard let outcome = PublishOutcome(rawValue: code) else {
            throw .invalid(field: "outcome", value: UInt64(code))
        }
        var refusal = Refusal(outcome, at: try reader.identifier())
        refusal.streak = try reader.integer()
        refusal.isOngoing = try reader.integer(UInt8.self) != 0
        trouble.refusal = refusal
        return trouble
    }
}

extension PublishOutcome {
    /// Whether a limit of the topic, its account or its node has refused a correct publish.
    public var isForLimit: Bool {
        switch self {
        case .quotaOfMessages, .quotaOfBytes, .quotaOfSubject, .accountFull,
            .timesToLiveFull, .clockUntrusted:
            true
        case _: false
        }
    }
}
