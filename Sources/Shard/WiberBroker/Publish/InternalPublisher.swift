package import WiberBase
import WiberReplica
import WiberShardContext
import WiberTransport

/// Stores this node's own messages in any topic, and reports each outcome.
///
/// It acts as one more client connection. Its publishes to one topic are therefore stored in order,
/// also if another node leads that topic.
package final class InternalPublisher {
    /// The result of a publish.
    package enum Outcome: Equatable {
        /// The message is committed, now or as an earlier one with the same ID.
        case stored(Sequence)
        /// The message was not stored or, with the code `unknown`, may have been.
        case failed(ErrorCode, String)
    }

    /// The result of an ordered batch.
    package enum BatchOutcome {
        /// Some first messages are committed, or only admitted if the fence defers the commit.
        case stored(StoredBatch)
        /// The leader has refused the fence, and has this epoch.
        case fenced(epoch: UInt64)
        /// No message was stored or, with the code `unknown`, some first ones may have been.
        case failed(ErrorCode, String)
    }

    /// The result of a batch of jobs that move to another queue.
    enum MoveOutcome {
        /// The destination's leader has checked the claim.
        case answered(MoveReply)
        /// No job was stored or, with the code `unknown`, some first ones may have been.
        case failed(ErrorCode, String)
    }

    private let connection: ConnectionID
    private let publishesMax: Int
    private let clients: ClientTable

    private let groups: GroupTable
    private let publisher: Publisher
    private let channel: ReplyChannel

    /// The completions, by the number of earlier publishes.
    private var completions: [UInt64: (PublishReply, _ offset: UInt64) -> Void] = [:]
    private var publishCount: UInt64 = 0

    init(
        _ groups: GroupTable,
        _ clients: ClientTable,
        _ publisher: Publisher,
        connection: ConnectionID = ConnectionID(rawValue: .max - 1),
        publishesMax: Int = 16_384
    ) {
        self.groups = groups
        self.clients = clients
        self.publisher = publisher
        self.connection = connection
        self.publishesMax = publishesMax
        channel = clients.open(connection)
        channel.replies.isUnordered = true
    }

    /// Returns a second publisher with a limit of its own, which its owner must flush.
    ///
    /// - Precondition: It is called at most once.
    package func makeSibling(publishesMax: Int) -> InternalPublisher {
        let next = ConnectionID(rawValue: connection.rawValue - 1)
        return InternalPublisher(
            groups,
            clients,
            publisher,
            connection: next,
            publishesMax: publishesMax
        )
    }

    /// Publishes a message to the topic at `slot`, whatever subjects that topic captures.
    ///
    /// `completion` is called once. That happens before this function returns only if too many
    /// publishes are in progress.
    package func publish(
        _ body: MessageBody,
        _ slot: GroupSlot,
        completion: @escaping (Outcome) -> Void
    ) {
        queue(body, slot) { completion(Self.outcome($0, $1)) }
    }

    /// Publishes an ordered batch, like ``publish(_:_:completion:)`` does with one message.
    package func publish(
        _ batch: BatchEnvelope,
        behind fence: Fence?,
        _ slot: GroupSlot,
        completion: @escaping (BatchOutcome) -> Void
    ) {
        (fence?.encoded ?? []).withUnsafeBytes { encoded in
            batch.withPublish(of: batch.count) { envelope in
                var body = envelope
                if fence != nil { body.internalID = encoded }
                queue(body, slot) { reply, _ in completion(Self.outcome(ofBatch: reply)) }
            }
        }
    }

    /// Sends jobs to another queue, which stores them only if the claim holds.
    func publish(
        _ jobs: BatchEnvelope,
        under claim: MoveClaim,
        _ slot: GroupSlot,
        completion: @escaping (MoveOutcome) -> Void
    ) {
        claim.encoded.withUnsafeBytes { encoded in
            jobs.withPublish(of: jobs.count) { envelope in
                var body = envelope
                body.internalID = encoded
                queue(body, slot) { reply, _ in completion(Self.outcome(ofMove: reply)) }
            }
        }
    }

    private func queue(
        _ body: MessageBody,
        _ slot: GroupSlot,
        completion: @escaping (PublishReply, _ offset: UInt64) -> Void
    ) {
        guard completions.count < publishesMax else {
            let text = "This node is copying too many messages. The message was not stored."
            return completion(.failed(.overloaded, text, count: 1), 0)
        }
        completions[publishCount] = completion
        publishCount += 1
        // The direct path could finish a chunk, and thereby re-enter the caller.
        publisher.queue(body, slot, from: connection)
    }

    /// Publishes the payload of a stored message with other fields, and an internal `id`.
    package func publish(
        copyOf original: MessageBody,
        subject: [UInt8],
        headers: [UInt8],
        id: [UInt8],
        _ slot: GroupSlot,
        completion: @escaping (Outcome) -> Void
    ) {
        withCopy(of: original, subject: subject, headers: headers, id: id, slot) {
            publish($0, slot, completion: completion)
        }
    }

    /// Lends a message with the payload of a stored one, other fields, and an internal `id`.
    private func withCopy(
        of original: MessageBody,
        subject: [UInt8],
        headers: [UInt8],
        id: [UInt8],
        _ slot: GroupSlot,
        _ use: (MessageBody) -> Void
    ) {
        (subject + headers + id).withUnsafeBytes { parts in
            var body = MessageBody(payload: original.payload)
            body.hops = original.hops
            let own = UnsafeRawBufferPointer(rebasing: parts.prefix(subject.count))
            if groups[slot].stores(own) { body.subject = own }
            body.headers = .init(rebasing: parts.dropFirst(subject.count).prefix(headers.count))
            body.internalID = .init(rebasing: parts.suffix(id.count))
            use(body)
        }
    }

    /// Calls the completions whose outcomes are known.
    ///
    /// Call this right before the frontend takes the touched connections.
    package func flush() {
        guard channel.isTouched else { return }
        while let (before, reply) = channel.replies.nextPublishes() {
            for offset in 0..<UInt64(reply.count) {
                completions.removeValue(forKey: before + offset)?(reply, offset)
            }
        }
        channel.isTouched = false
    }

    private static func outcome(_ reply: PublishReply, _ offset: UInt64) -> Outcome {
        switch reply {
        case .stored(let first, _), .duplicate(let first, _):
            .stored(Sequence(first.rawValue &+ offset))
        case .stamped(let sequence, _, _), .named(let sequence, _, _, _),
            .valued(let sequence, _, _):
            .stored(sequence)
        case .rejected(_, let text, _): .failed(.rejected, text)
        case .failed(let code, let text, _): .failed(code, text)
        }
    }

    private static func outcome(ofMove reply: PublishReply) -> MoveOutcome {
        if case .valued(_, let text, _) = reply, let reply = MoveReply(text) {
            return .answered(reply)
        }
        guard case .failed(let code, let text) = outcome(reply, 0) else {
            return .failed(.unknown, CommitQueue.outcomeUnknown)
        }
        return .failed(code, text)
    }

    private static func outcome(ofBatch reply: PublishReply) -> BatchOutcome {
        if case .valued(let last, let text, _) = reply, let batch = StoredBatch(text, last: last) {
            return batch.count == 0 ? .fenced(epoch: last.rawValue) : .stored(batch)
        }
        guard case .failed(let code, let text) = outcome(reply, 0) else {
            return .failed(.unknown, CommitQueue.outcomeUnknown)
        }
        return .failed(code, text)
    }
}
