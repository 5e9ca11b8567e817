import WiberBase

/// The size of a consumer's unread messages, in about 64 consecutive parts.
///
/// A deletion does not tell the size of its message. The total is therefore an upper bound, and a part
/// that has lost messages is measured again before anything is dropped.
struct BacklogSizes {
    private struct Part {
        let start: Sequence
        var end: Sequence
        /// The sequence from which the part has yet to be measured.
        var next: Sequence
        var count: UInt64 = 0
        var bytes: UInt64 = 0
    }

    private typealias Overdue = (sequence: Sequence, length: UInt64)

    /// The number of messages that one call measures, and the number of unread ones that it drops.
    private static let stepsMax = 1_024
    private static let partsPerLimit: UInt64 = 64
    /// The growth between two measurements that find the backlog within its limit, as a fraction of it.
    private static let checksPerLimit: UInt64 = 16

    private var parts: [Part] = []
    private var total: UInt64 = 0
    /// The sequence after the last message that was measured.
    private var end = Sequence.zero
    /// The part that is being measured again, if any.
    private var recheck: Int?
    /// The size up to which no part is measured again, in bytes.
    private var checkedUpTo: UInt64 = 0
    /// The unread messages before this sequence do not fit into the limit.
    private var excessEnd = Sequence.zero

    var memoryBytes: Int { parts.count * MemoryLayout<Part>.stride }
    /// Whether some parts wait to be measured again.
    private var isRechecking: Bool { recheck != nil }

    /// Drops the oldest of the unread messages and of those that are due again, down to `limit` bytes.
    ///
    /// - Returns: The number of messages looked at and dropped, and whether more work is ready.
    mutating func enforce(
        _ limit: UInt64,
        on backlog: inout Backlog,
        _ tracker: inout ProgressTracker,
        hasOverdue: Bool,
        _ host: any DispatchHost
    ) -> (steps: Int, dropped: Int, hasMore: Bool) {
        var (measured, dropped, isReading) = (0, 0, false)
        let wasRechecking = isRechecking
        while measured < Self.stepsMax, !isReading, let next = nextToMeasure(in: backlog.candidates)
        {
            isReading = !host.withMessage(at: next, readsAhead: false) { add($0, limit: limit) }
            measured += 1
        }
        let overdue = hasOverdue ? Self.overdueMessages(&tracker, host) : []
        var excess = excess(
            of: backlog.candidates,
            and: overdue.reduce(0) { $0 + $1.length },
            over: limit
        )
        // The newest message stays, even if it alone exceeds the limit.
        for (sequence, length) in overdue.dropLast(backlog.candidates.isEmpty ? 1 : 0)
        where excess > 0 {
            tracker.drop(open: sequence)
            (excess, dropped) = (excess - min(excess, length), dropped + 1)
        }
        giveUp(excess)
        while dropped < Self.stepsMax, let oldest = backlog.candidates.first, oldest < excessEnd {
            tracker.drop(unread: oldest)
            backlog.remove(from: .zero, to: oldest.next)
            dropped += 1
        }
        let hasMore = !isReading && (wasRechecking || isRechecking || measured == Self.stepsMax)
        let steps = measured + dropped + overdue.count / 8
        return (steps, dropped, hasMore || dropped >= Self.stepsMax)
    }

    /// Returns the messages that are due again, oldest first, as far as their sizes are known.
    private static func overdueMessages(
        _ tracker: inout ProgressTracker,
        _ host: any DispatchHost
    ) -> [Overdue] {
        var (found, next) = ([Overdue](), tracker.progress.open.position(from: .zero))
        while let position = next {
            let open = tracker.progress.open[position]
            next = tracker.progress.open.position(after: position)
            guard open.stage == .due else { continue }
            var length = open.length
            if length == 0 {  // An earlier leader has delivered the message.
                let isRead = host.withMessage(at: open.sequence, readsAhead: false) {
                    length = UInt32(clamping: $0.length)
                }
                guard isRead else { break }
                tracker.update(at: position, .none) { $0.length = length }
            }
            found.append((open.sequence, UInt64(length)))
        }
        return found
    }

    /// Returns the message that `add` needs next, if any.
    private mutating func nextToMeasure(in unread: SequenceBitmap) -> Sequence? {
        while let index = recheck, index < parts.count {
            if let next = unread.first(from: parts[index].next), next < parts[index].end {
                return next
            }
            recheck = index + 1
        }
        return recheck == nil ? unread.first(from: end) : nil
    }

    private mutating func add(_ message: Message, limit: UInt64) {
        let (sequence, length) = (message.sequence, UInt64(message.length))
        if recheck == nil {
            if parts.last.map({ $0.bytes >= limit / Self.partsPerLimit }) ?? true {
                parts.append(Part(start: sequence, end: sequence, next: sequence))
            }
            (parts[parts.count - 1].end, end) = (sequence.next, sequence.next)
        }
        let index = recheck ?? parts.count - 1
        parts[index].next = sequence.next
        parts[index].count += 1
        parts[index].bytes += length
        total += length
    }

    /// Returns the bytes by which these messages and `other` bytes certainly exceed the limit.
    private mutating func excess(
        of unread: SequenceBitmap,
        and other: UInt64,
        over limit: UInt64
    ) -> UInt64 {
        if let index = recheck {
            guard index == parts.count else { return 0 }
            recheck = nil
            checkedUpTo = total + other > limit ? 0 : total + other + limit / Self.checksPerLimit
        } else {
            guard total + other > max(limit, checkedUpTo) else { return 0 }
            checkedUpTo = 0
            parts = parts.compactMap { part in
                let count = unread.count(from: part.start, to: part.end)
                guard count != part.count else { return count == 0 ? nil : part }
                total -= part.bytes
                guard count > 0 else { return nil }
                recheck = 0
                return Part(start: part.start, end: part.end, next: part.start)
            }
        }
        return recheck == nil ? total + other - min(total + other, limit) : 0
    }

    /// Moves `excessEnd` past the oldest parts with this many bytes, but never past the newest.
    private mutating func giveUp(_ bytes: UInt64) {
        let wanted = total - min(total, bytes)
        while total > wanted, parts.count > 1 {
            let oldest = parts.removeFirst()
            (total, excessEnd) = (total - oldest.bytes, oldest.end)
        }
    }
}
