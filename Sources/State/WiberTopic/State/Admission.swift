public import WiberBase

/// The leader's decision about a publish.
public enum Admission: Equatable, Sendable {
    /// The message is in the open chunk, with this sequence and timestamp.
    case accepted(Sequence, Timestamp)
    /// The message repeats an earlier one, which is in the log entry at this index.
    ///
    /// Reply only after that entry is committed. The index is ``TopicState/open`` if the original
    /// is still in the open chunk, or is an unfinished job. The reply is then a read, as for
    /// `conflict`.
    case duplicate(of: Sequence, at: LogIndex)
    /// The message is not stored, because the last sequence is not the expected one.
    ///
    /// Reply only after everything that is now in the log or in the open chunk is committed.
    case conflict(actual: Sequence)
    /// The message is not stored, because the last message does not have the expected ID.
    ///
    /// `actual` is the last message's sequence. Reply as late as for `conflict`.
    case otherID(actual: Sequence)
    /// The message is not stored, and the reply need not wait.
    case refused(AdmissionRefusal)
}

/// The reason why the leader refuses a publish.
public enum AdmissionRefusal: Error, Equatable, Sendable {
    /// The IDs on disk have yet to be checked, or those in memory have yet to move there.
    case idsUnavailable
    /// The publish needs the subject index, which is still being built, read or written.
    case subjectsUnknown
    /// The node's ``DeadlineBudget`` has no space for another message with a TTL.
    case deadlineMemoryFull
    /// The publish depends on the last message's ID, which has not been read from the log yet.
    case lastIDUnknown
    /// The rollup would delete messages that are under the topic's retention hold.
    case kept
    /// The encoded body is longer than ``TopicState/bodyLengthMax``.
    case tooLarge
    /// The topic would exceed its quota of messages.
    case quotaOfMessages
    /// The topic would exceed its quota of bytes.
    case quotaOfBytes
    /// The topic's account would exceed its limit on storage.
    case accountFull
    /// The message would join the queue of an MQTT session that is too large for the space left.
    case queueFull
    /// A limit would delete a waiting message in favor of this redriven one.
    case wouldDisplace
    /// The subject has reached its limit, and the topic refuses further messages for it.
    case quotaOfSubject
    /// The condition has a wildcard, and the topic has too many subjects to check them all.
    case wildcardTooCostly
    /// The subject or the message ID is longer than 65,535 bytes.
    case fieldTooLong
}

extension AdmissionRefusal {
    /// The refusal for a body that the chunk format cannot hold.
    static func ofFormat(_ body: MessageBody) -> AdmissionRefusal? {
        let limit = Int(UInt16.max)
        if body.subject?.count ?? 0 > limit || body.id?.count ?? 0 > limit { return .fieldTooLong }
        return body.encodedLength > TopicState.bodyLengthMax ? .tooLarge : nil
    }
}

/// The preconditions of a publish, and the earlier messages that it deletes.
public struct PublishConditions: Equatable, Sendable {
    /// The earlier messages that a publish deletes.
    public enum Rollup: Equatable, Sendable {
        /// All earlier messages with the same subject.
        case subject
        /// All earlier messages of the topic.
        case all
    }

    /// A stored message that another one replaces.
    public struct Replaced: Equatable, Sendable {
        /// The message's sequence.
        public let sequence: Sequence
        let length: UInt32

        /// Names a message whose encoded body has `length` bytes.
        public init(_ sequence: Sequence, length: Int) {
            (self.sequence, self.length) = (sequence, UInt32(clamping: length))
        }
    }

    /// The expected last sequence of the topic, where 0 means that it never had a message.
    public var lastSequence: UInt64?
    /// The expected sequence of the subject's newest message, where 0 means that it has none.
    public var lastSubjectSequence: UInt64?
    /// The subject to which `lastSubjectSequence` applies, or `nil` for the message's own.
    ///
    /// It may contain wildcards.
    public var subject: [UInt8]?
    /// The expected ID of the topic's last message.
    public var lastID: [UInt8]?
    /// The earlier messages to delete, if any.
    public var rollup: Rollup?
    /// The message that is deleted in the same log entry, if any.
    public var replaced: Replaced?
    /// The unfinished job with the message's ID, which makes the message a duplicate.
    public var unfinishedJob: Sequence?
    /// The time up to which a purge has freed the IDs of all messages.
    public var idsFreedThrough = Timestamp.zero
    /// Whether no duplicate, quota or memory budget refuses the message.
    ///
    /// It takes the place of another message, or was checked earlier. If it cannot have its rollup,
    /// it is stored without one.
    public var isExempt = false
    /// Whether the message that this one should replace is gone, which is a conflict.
    public var isStale = false
    /// The reason why the message must not be stored, which does not keep a retry from finding it.
    public var refusal: AdmissionRefusal?

    /// Creates the conditions of an unconditional publish.
    public init() {}

    var needsIndex: Bool { lastSubjectSequence != nil || rollup == .subject }
}
