import WiberBase
import WiberShardContext

/// A sequence of publishes that are admitted or forwarded together.
struct PublishBatch {
    /// Consecutive publishes of one connection that share a reply ticket.
    struct Run: Equatable {
        var connection: ConnectionID
        var ticket: UInt64
        var count: UInt32
    }

    /// The recipient of the outcomes.
    enum Target {
        /// Clients of this node, in the order of the batch.
        case clients([Run])
        /// The node that forwarded the batch.
        case peer(NodeID, request: UInt64)
    }

    /// The maximum number of publishes with wildcards, because admission cannot pause in a batch.
    static let wildcardsMax = 32

    /// The publishes, each as a 32-bit length followed by an encoded `MessageBody`.
    var bodies: [UInt8] = []
    var count = 0
    var target: Target
    /// A token that orders the batch among this node's batches.
    let order: UInt64
    /// The arrival time of the first publish.
    let since: Instant
    /// Whether the batch was forwarded and refused.
    ///
    /// Such a batch accepts no more publishes, because they would overtake later batches whose
    /// refusals are still in flight.
    var wasSent = false
    /// Whether the batch has waited for its subjects, which further publishes would prolong.
    var isClosed = false
    /// The number of publishes whose subjects have been requested ahead of their turn.
    var prefetchedCount = 0
    /// Whether the bodies are JetStream requests instead of publishes.
    var isRequests = false
    /// The number of publishes that use a feature such as a schedule, which take longer to admit.
    var featureCount = 0
    /// The number of publishes whose condition or rollup has a wildcard.
    var wildcardCount = 0

    /// Creates an empty batch for clients of this node.
    init(order: UInt64, since: Instant) {
        target = .clients([])
        self.order = order
        self.since = since
    }

    /// Whether the next publish must start a new batch.
    var isFull: Bool {
        if case .peer = target { return true }
        return wasSent || isClosed || bodies.count >= 512 << 10 || count >= ChunkHeader.countMax
            || featureCount >= 256 || wildcardCount >= Self.wildcardsMax
    }

    /// The size of the bodies in bytes, without their length prefixes.
    var byteCount: Int { max(0, bodies.count - 4 * count) }

    /// Whether each publish has jobs that another queue sends, and will delete afterwards.
    var hasOnlyMovedJobs: Bool {
        var isMove = true
        bodies.withUnsafeBytes { bytes in
            visitBodies(in: bytes) { encoded in
                guard isMove else { return }
                let body = encoded.flatMap { try? MessageBody.decode($0) }
                isMove = body?.isBatch == true && body?.internalID?.count == MoveClaim.length
            }
        }
        return isMove
    }

    /// The run that the next publish may extend.
    var newestRun: Run? {
        if case .clients(let runs) = target { return runs.last }
        return nil
    }

    /// Adds a client's publish.
    mutating func append(_ body: MessageBody, connection: ConnectionID, ticket: UInt64) {
        append(body)
        assign(1, to: connection, ticket: ticket)
    }

    /// Adds a publish, which the caller must then ``assign(_:to:ticket:)`` to its client.
    mutating func append(_ publish: PublishRun.Publish) {
        guard publish.predecessorDistance > 0 else { return append(publish.body) }
        withUnsafeBytes(of: publish.predecessorDistance) { distance in
            var body: MessageBody = publish.body
            body.internalID = distance
            append(body)
        }
    }

    /// Does the same for a publish without a predecessor.
    mutating func append(_ body: MessageBody) {
        let length = body.encodedLength
        // Each field of the first body would otherwise grow the array.
        if bodies.isEmpty { bodies.reserveCapacity(4 + length) }
        bodies.appendInteger(UInt32(length))
        body.encode(into: &bodies)
        count += 1
    }

    /// Records who gets the outcomes of the last `count` publishes.
    mutating func assign(_ count: Int, to connection: ConnectionID, ticket: UInt64) {
        guard case .clients(var runs) = target else { return }
        target = .clients([])
        if let last = runs.last, last.connection == connection, last.ticket == ticket {
            runs[runs.count - 1].count += UInt32(count)
        } else {
            runs.append(Run(connection: connection, ticket: ticket, count: UInt32(count)))
        }
        target = .clients(runs)
    }

    /// Calls `visit` once for each publish, in order, with its body or with `nil` if it is
    /// truncated.
    ///
    /// `bytes` are the batch's ``bodies``, which the caller may thus go on borrowing.
    func visitBodies(in bytes: UnsafeRawBufferPointer, _ visit: (UnsafeRawBufferPointer?) -> Void) {
        var reader = ByteReader(bytes)
        for _ in 0..<count {
            visit((try? reader.integer(UInt32.self)).flatMap { try? reader.slice(Int($0)) })
        }
    }
}
