public import WiberBase

/// A client's request for messages from a pull consumer.
///
/// Durations are in nanoseconds. A duration or a limit of 0 means that there is none.
public struct PullRequest: Equatable, Sendable {
    /// The number of messages, at least 1.
    public var batch: UInt64 = 1
    /// The maximum total size of the messages, with their subjects and headers, in bytes.
    public var bytesMax: UInt64 = 0
    /// The time after which the request ends.
    public var expiry: UInt64 = 0
    /// Whether the request ends as soon as the consumer has no more messages.
    public var isNoWait = false
    /// The time without a delivery after which a heartbeat is sent.
    public var heartbeat: UInt64 = 0
    /// The priority group, or empty.
    public var group: ByteString = ""
    /// The ID of the pin that the client believes it has.
    public var pin: UInt64?
    /// The number of undelivered messages from which an overflow request is served.
    public var pendingMin: UInt64 = 0
    /// The number of unacknowledged messages from which an overflow request is served.
    public var ackPendingMin: UInt64 = 0
    /// The place in line under the policy `prioritized`, from 0 (first) to 9.
    public var priority: UInt8 = 0
    /// The last sequence that a consumer's only reader has received, if it needs the log's order.
    ///
    /// The request then replaces all others. It is answered with a heartbeat, and gets the
    /// unacknowledged messages after this sequence first (`wiber_resume_after`).
    public var resumeAfter: Sequence?
    /// The length of the lease for each job of a queue; `nil` for its `ack_wait` (`wiber_lease`).
    public var lease: UInt64?
    /// The name under which a queue's pull can be repeated, or empty (`wiber_id`).
    public var id: ByteString = ""
    /// Whether each job has the times of its creation and of its first delivery (`wiber_times`).
    public var wantsTimes = false
    /// Whether a pull with an ID takes several jobs of a FIFO queue's key (`wiber_key_batches`).
    public var takesKeyBatches = false
    /// Whether a job whose last lease ends dies only once a pull would get it (`wiber_late_death`).
    public var diesLate = false
    /// The facts that the worker's node adds, which are not a part of the payload.
    public var origin = PullOrigin()
    /// The ID under which a queue's leader lists the worker, or 0; also not a part of the payload.
    public var worker: UInt64 = 0

    /// The size of the longest ``id``, in bytes.
    public static let idLengthMax = 128

    /// The digest of the ID and the user; 0 without an ID.
    var digest: UInt64 {
        guard !id.isEmpty else { return 0 }
        var bytes = id.utf8
        bytes.appendInteger(origin.user)
        return StableHash.of(bytes) | 1
    }

    var hasThreshold: Bool { pendingMin > 0 || ackPendingMin > 0 }

    /// Creates a request for one message that never expires.
    public init() {}
}

extension ConsumerConfiguration.Pull {
    /// Returns the status for a request that exceeds a limit.
    func refusal(of request: PullRequest) -> ConsumerStatus? {
        if batchMax > 0, request.batch > batchMax { return .batchTooLarge(batchMax) }
        if expiryMax > 0, request.expiry > expiryMax { return .expiryTooLong(expiryMax) }
        return bytesMax > 0 && request.bytesMax > bytesMax ? .bytesTooMany(bytesMax) : nil
    }
}
