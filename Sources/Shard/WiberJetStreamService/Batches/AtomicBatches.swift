package import WiberBase
package import WiberBroker
import WiberJetStream

/// The atomic batches that one client has begun and not committed (NATS ADR-50).
///
/// They stay on the client's node, so a change of leader does not affect them.
package struct AtomicBatches {
    /// The result of adding a message.
    package enum Step {
        case staged
        case complete(BatchEnvelope)
        /// The batch has ended; `reason` is for the advisory, if there is one.
        case failed(FeatureError, detail: String = "", reason: String? = nil)
    }

    private struct Batch {
        var envelope = BatchEnvelope(isAtomic: true)
        var lastUse: Instant
    }

    private static let messagesMax: UInt64 = 1_000
    private static let perTopicMax = 50
    private static let totalMax = 1_000
    /// The most memory for all open batches together, in bytes.
    private static let bytesMax = 4 * BatchEnvelope.lengthMax

    private var batches: [BatchKey: Batch] = [:]
    /// The memory that the batches use, in bytes.
    package private(set) var byteCount = 0

    package init() {}

    package var isEmpty: Bool { batches.isEmpty }

    /// Adds a message that has the header `Nats-Batch-Id`.
    package mutating func add(_ body: MessageBody, to key: BatchKey, at now: Instant) -> Step {
        guard key.id.utf8.count <= BatchKey.lengthMax else { return .failed(.atomicIDInvalid) }
        guard
            let number = NATSHeaders.text(of: .batchSequence, in: body.headers)
                .flatMap({ UInt64($0) })
        else { return .failed(.atomicSequenceMissing) }
        let commit = NATSHeaders.text(of: .batchCommit, in: body.headers)
        let size = commit == "eob" ? number - min(number, 1) : number
        let tooMany = Step.failed(.atomicTooLarge, detail: "\(Self.messagesMax)")
        if batches[key] == nil {
            guard number == 1 else {
                return size > Self.messagesMax ? tooMany : .failed(.atomicIncomplete)
            }
            guard !isFull(for: key.group) else { return .failed(.atomicTooMany) }
        }
        var batch = take(key) ?? Batch(lastUse: now)
        batch.lastUse = now
        guard [nil, "1", "eob"].contains(commit) else { return .failed(.atomicCommitInvalid) }
        guard body.headers.map(APILevel.isRequiredAbove) != true else {
            return .failed(.levelRequired, reason: "unsupported")
        }
        guard number == batch.envelope.count + 1, size > 0 else {
            return .failed(.atomicIncomplete, reason: "incomplete")
        }
        guard size <= Self.messagesMax else {
            return .failed(.atomicTooLarge, detail: "\(Self.messagesMax)", reason: "large")
        }
        guard commit != "eob" else {
            batch.envelope.addToLast(header: .batchCommit, value: "1")
            return .complete(batch.envelope)
        }
        // The margin is for the header that `eob` adds.
        guard batch.envelope.byteCount + body.encodedLength + 64 <= BatchEnvelope.lengthMax else {
            let detail = "\(BatchEnvelope.lengthMax) bytes"
            return .failed(.atomicTooLarge, detail: detail, reason: "large")
        }
        batch.envelope.append(body)
        guard commit == nil else { return .complete(batch.envelope) }
        guard byteCount + batch.envelope.byteCount <= Self.bytesMax else {
            return .failed(.atomicTooMany, reason: "large")
        }
        byteCount += batch.envelope.byteCount
        batches[key] = batch
        return .staged
    }

    /// Removes the batches that were last used before `time`, and returns them in order.
    package mutating func expire(before time: Instant) -> [BatchKey] {
        let keys = batches.filter { $0.value.lastUse < time }.keys.sorted()
        for key in keys { _ = take(key) }
        return keys
    }

    private func isFull(for group: GroupID) -> Bool {
        batches.count >= Self.totalMax
            || batches.keys.count { $0.group == group } >= Self.perTopicMax
    }

    private mutating func take(_ key: BatchKey) -> Batch? {
        let batch = batches.removeValue(forKey: key)
        byteCount -= batch?.envelope.byteCount ?? 0
        return batch
    }
}

/// Identifies a batch among those of one client.
package struct BatchKey: Hashable, Comparable {
    /// The maximum length of an ID, in bytes.
    package static let lengthMax = 64

    package let group: GroupID
    package let id: ByteString

    package init(group: GroupID, id: ByteString) { (self.group, self.id) = (group, id) }

    package static func < (left: Self, right: Self) -> Bool {
        left.group == right.group ? left.id < right.id : left.group < right.group
    }
}
