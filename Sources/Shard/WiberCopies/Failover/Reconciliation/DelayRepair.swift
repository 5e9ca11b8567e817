import WiberBase
import WiberConsumer
import WiberShardContext
import WiberTopic

/// Deletes the messages of a frozen delay queue that were replaced, or that its topic already has.
final class DelayRepair {
    private let queue: FrozenTopic
    /// `nil` if a forced promotion lacks the topic.
    private let target: FrozenTopic?
    private let access: FrozenAccess
    /// The first sequence of the queue that the target would copy.
    private let position: Sequence

    /// The due message of each ID.
    private var due: [Sequence: Sequence] = [:]
    /// The messages of the queue that the target claims to have, and the digests of the claims.
    private var claimed: Set<Sequence> = []
    private var claims: Set<Digest128> = []
    private var obsolete: [Sequence] = []

    init(_ queue: FrozenTopic, of target: FrozenTopic?, _ access: FrozenAccess) {
        self.queue = queue
        self.target = target
        self.access = access
        let logged = target?.settings.delayOrigin.flatMap { target?.positions[$0.key] }
        position =
            logged.flatMap { $0.belongs(to: queue) && target?.mark != nil ? $0.next : nil }
            ?? .zero
    }

    func run(then next: @escaping FrozenAccess.Completion) {
        guard !queue.live.isEmpty else { return next() }
        guard let target else {
            return access.read([queue.tail], of: queue, visit: noteQueued) { [self] in
                removeClaimed(then: next)
            }
        }
        findArrivals(in: target) { [self] arrivals in
            let start = min(queue.tail.lowerBound, arrivals.isEmpty ? queue.end : position)
            access.read([queue.suffix(from: start)], of: queue, visit: noteQueued) { [self] in
                access.read([arrivals], of: target, visit: noteArrived) { [self] in
                    removeClaimed(then: next)
                }
            }
        }
    }

    private func removeClaimed(then next: @escaping FrozenAccess.Completion) {
        access.read(.init(covering: claimed), of: queue, visit: verify) { [self] in
            access.remove(.init(covering: obsolete), from: queue, then: next)
        }
    }

    /// Finds the messages of the target whose release the queue or the position may not show.
    private func findArrivals(
        in target: FrozenTopic,
        then next: @escaping (Range<Sequence>) -> Void
    ) {
        // Two primaries give the same IDs to different messages.
        guard queue.history.low == target.history.low else { return next(target.end..<target.end) }
        // The queue lacks a due message if the primary deleted it first, or if the queue has stalled.
        let expected = queue.tail.lowerBound..<max(queue.end, position)
        guard let gap = [expected].subtracting(queue.live).first else { return next(target.tail) }
        access.time(before: gap.lowerBound, in: queue) { [self] time in
            access.start(since: time, in: target) { start in
                next(target.suffix(from: min(start, target.tail.lowerBound)))
            }
        }
    }

    /// Only the queue's leader can have written these headers.
    private func noteQueued(_ message: Message) {
        let isDue = message.body.timer == nil
        guard let earlier = message.body.sequence(in: isDue ? .delayID : .replaces),
            earlier < message.sequence
        else { return }
        if isDue { due[earlier] = message.sequence }
        if queue.has(earlier) { obsolete.append(earlier) }
    }

    private func noteArrived(_ message: Message) {
        guard let id = message.body.sequence(in: .delayID), message.body.isOriginal,
            case let queued = due[id] ?? id, queue.has(queued), let target
        else { return }
        claimed.insert(queued)
        claims.insert(
            digest(of: message.body, subject: target.subject(of: message.body)[...], at: queued)
        )
    }

    /// Any client can publish `Wiber-Delay-Id`, so the target must have the very same message.
    private func verify(_ message: Message) {
        let subject = queue.subject(of: message.body).drop { $0 != UInt8(ascii: ".") }.dropFirst()
        guard claims.contains(digest(of: message.body, subject: subject, at: message.sequence))
        else { return }
        obsolete.append(message.sequence)
    }

    private func digest(
        of body: MessageBody,
        subject: ArraySlice<UInt8>,
        at sequence: Sequence
    ) -> Digest128 {
        var bytes: [UInt8] = []
        bytes.appendInteger(sequence.rawValue)
        bytes.appendBlob(target?.settings.stream.copying.transform == nil ? Array(subject) : [])
        bytes.appendBlob(
            NATSHeaders.rewritten(
                body.headers,
                dropping: { $0.isHeader(.delayID) || $0.isHeader(.replaces) },
                adding: []
            )
        )
        bytes += body.payload
        return bytes.withUnsafeBytes(access.context.shard.digester)
    }
}
