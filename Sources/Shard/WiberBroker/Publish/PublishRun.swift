package import WiberBase
import WiberReplica
import WiberSubject
import WiberTopic

/// Consecutive publishes to one topic, which are checked and admitted together
/// (docs/design/publishing.md#runs).
///
/// A single publish is a run of one, and a forwarded batch is a run too. The publishes borrow their
/// bytes. The buffers are used again for the next run, so that a run allocates nothing.
package struct PublishRun {
    struct Publish {
        var body: MessageBody
        let options: PublishOptions
        /// Whether a forwarded body could not be decoded.
        var isMalformed = false
        /// The number of places by which the publish follows one that must succeed; 0 for none.
        ///
        /// In a batch, it is an internal ID of one byte (docs/design/sqs.md#sending-in-order).
        var predecessorDistance: UInt8 = 0

        /// Whether admission may have to search thousands of subjects for a condition or a rollup.
        var hasWildcard: Bool {
            guard !options.isPlain else { return false }
            return options.value(of: .lastSubject, in: body.headers).map(Subject.isLiteral) == false
                || options.has(.rollup) && body.subject.map(Subject.isLiteral) == false
        }
    }

    /// A publish's deduplication key, and what the IDs on disk say about it.
    struct Key {
        var digest: Digest128?
        var older = OlderIDs.Match.known(nil)
    }

    private(set) var publishes: [Publish] = []
    /// The key of each publish, or none if no publish has one.
    var keys: [Key] = []
    /// The outcomes, once the run has been admitted.
    var outcomes = PublishOutcomes()
    /// The total size of the encoded bodies, in bytes.
    private(set) var byteCount = 0
    /// Whether any publish has an ID.
    private(set) var hasIDs = false
    /// Whether any publish depends on the earlier messages of a subject.
    private(set) var needsIndex = false
    /// Whether any publish is a batch, or has the header of a feature.
    private(set) var usesFeatures = false

    var count: Int { publishes.count }

    /// Whether the run must be split into batches, so that other work can come between them.
    var hasTooManyWildcards: Bool {
        needsIndex && publishes.count(where: \.hasWildcard) > PublishBatch.wildcardsMax
    }

    /// Adds a publish, whose header block `options` describes.
    @inline(__always)
    package mutating func append(_ body: MessageBody, _ options: PublishOptions) {
        publishes.append(Publish(body: body, options: options))
        byteCount += body.encodedLength
        hasIDs = hasIDs || body.hasID
        if body.isBatch || options.usesFeature { usesFeatures = true }
        if !options.isPlain, options.needsIndex(body.headers) { needsIndex = true }
    }

    /// Adds an encoded body from a batch, or a placeholder if it is missing or malformed.
    mutating func append(encoded: UnsafeRawBufferPointer?) {
        if let encoded, var body = try? MessageBody.decode(encoded) {
            guard let id = body.internalID, id.count == 1, !body.isBatch else {
                return append(body, PublishOptions(body.headers))
            }
            body.internalID = nil
            append(body, PublishOptions(body.headers))
            publishes[count - 1].predecessorDistance = id[0]
            return
        }
        let empty = MessageBody(payload: UnsafeRawBufferPointer(start: nil, count: 0))
        publishes.append(Publish(body: empty, options: PublishOptions(nil), isMalformed: true))
    }

    /// Lets each publish be stored only if the previous one with its subject succeeds.
    ///
    /// Any other gets the error `conflict`, and so does one that reaches the leader apart from its
    /// predecessor. A leader of release 0.4 would refuse both.
    ///
    /// - Precondition: The run has at most 256 publishes.
    package mutating func keepOrderOfSubjects() {
        let own: UnsafeRawBufferPointer = UnsafeRawBufferPointer(start: nil, count: 0)
        for index in publishes.indices {
            let subject: UnsafeRawBufferPointer = publishes[index].body.subject ?? own
            let previous: Int? = publishes[..<index].lastIndex {
                subject.isEqual(to: $0.body.subject ?? own)
            }
            if let previous { publishes[index].predecessorDistance = UInt8(index - previous) }
        }
    }

    mutating func removeAll() {
        publishes.removeAll(keepingCapacity: true)
        keys.removeAll(keepingCapacity: true)
        outcomes.removeAll()
        (byteCount, hasIDs, needsIndex, usesFeatures) = (0, false, false, false)
    }
}
