public import WiberBase

/// A message of an atomic batch, which borrows its bytes.
public struct BatchMessage {
    /// The message as it will be stored.
    public let body: MessageBody
    /// Its conditions, which apply to the topic before the batch.
    public let conditions: PublishConditions
    /// Its deduplication key, if it has one.
    public let digest: Digest128?
    /// The newest record of that key among the IDs on disk.
    public let earlier: IDRecord?

    /// Creates a message from its fields.
    public init(
        _ body: MessageBody,
        _ conditions: PublishConditions,
        digest: Digest128?,
        earlier: IDRecord?
    ) {
        (self.body, self.conditions) = (body, conditions)
        (self.digest, self.earlier) = (digest, earlier)
    }
}

/// Atomic batches, which are checked as a whole and then added to one chunk (decision 68).
extension TopicState {
    /// Whether the open chunk can take all of these messages; an empty one always can.
    public func fits(_ batch: [BatchMessage], wall: Timestamp) -> Bool {
        let length = batch.reduce(0) { $0 + $1.body.encodedLength }
        let last = Timestamp(openChunk.nextTime(at: wall).rawValue &+ UInt64(batch.count))
        return openChunk.count + batch.count <= ChunkHeader.countMax
            && openChunk.fits(length: length, wall: last)
    }

    /// Returns the outcome of the first message that could not be stored, or `nil` if all can.
    ///
    /// This stores nothing. A duplicate within the batch has the sequence zero.
    public mutating func obstacle(to batch: [BatchMessage], wall: Timestamp) -> Admission? {
        let time = openChunk.nextTime(at: wall)
        var digests: Set<Digest128> = []
        for message in batch {
            if let original = original(of: message.digest, message.earlier, at: time) {
                return .duplicate(of: original.sequence, at: original.index)
            }
            if let digest = message.digest, !digests.insert(digest).inserted {
                return .duplicate(of: .zero, at: .zero)
            }
            if let refusal = Self.refusal(of: message.body) { return .refused(refusal) }
            if let other = check(message.conditions, message.body) { return other }
            if let refusal = refusalForMemory(message.body) { return .refused(refusal) }
        }
        beginIndexIfEmpty()
        return overQuota(batch, isIndexed: isIndexComplete).map { .refused($0) }
    }
}
