public import WiberBase

/// The latest erasures of a topic, from which a standby repeats them
/// (docs/design/standby.md#reconciliation).
///
/// They are stored as positions with the highest keys, so checkpoints and outlines carry them.
///
///     key                origin                  next            lastTime
///     max-129 ... max-2  time of one erasure     its lowest      its highest
///     max-1              time of the last older  lowest of them  highest of them
public struct ErasureList: Sendable {
    /// A position to log.
    public typealias Change = (key: UInt64, position: CopyPosition)

    /// The number of erasures that are listed one by one.
    public static let countMax: UInt64 = 128
    private static let olderKey = UInt64.max - 1
    fileprivate static let singleKeys = olderKey - countMax..<olderKey

    /// The positions, sorted by key.
    private let entries: [Change]

    /// Reads the list among a topic's positions.
    public init(_ positions: CopyPositions) {
        entries = positions.keys.filter { Self.singleKeys.contains($0) || $0 == Self.olderKey }
            .compactMap { key in positions[key].map { (key, $0) } }
    }

    /// Returns the positions that add an erasure, in the order in which they must be logged.
    ///
    /// With `last`, the erasure covers all deleted messages up to that one.
    public func changes(
        erasing sequence: Sequence,
        through last: Sequence? = nil,
        at time: Timestamp
    ) -> [Change] {
        let unique = entries.reduce(time) { max($0, Timestamp($1.position.origin.rawValue &+ 1)) }
        let new = CopyPosition(
            origin: unique,
            next: sequence,
            lastTime: Timestamp((last ?? sequence).rawValue)
        )
        let used = Set(entries.map(\.key))
        if let free = Self.singleKeys.first(where: { !used.contains($0) }) { return [(free, new)] }
        let singles = entries.filter { $0.key != Self.olderKey }
        guard let oldest = singles.min(by: { $0.position.origin < $1.position.origin }) else {
            return []
        }
        var older = oldest.position
        if let last = entries.last, last.key == Self.olderKey {
            older.next = min(older.next, last.position.next)
            older.lastTime = max(older.lastTime, last.position.lastTime)
        }
        return [(Self.olderKey, older), (oldest.key, new)]
    }

    /// Returns the positions that make this list equal to a primary's.
    public func changes(to primary: ErasureList) -> [Change] {
        let own = Dictionary(entries.map { ($0.key, $0.position) }) { first, _ in first }
        return primary.entries.reversed().filter { own[$0.key] != $0.position }
    }

    /// Returns ranges that contain each erasure of a primary that this list lacks.
    ///
    /// In a range of several sequences, any number may not be erased.
    public func missing(from primary: ErasureList) -> [Range<Sequence>] {
        let known = Set(entries.map(\.position.origin))
        return primary.entries.filter { !known.contains($0.position.origin) }.map { _, position in
            let last = min(position.lastTime.rawValue, .max / 2)
            return position.next..<max(position.next, Sequence(last)).next
        }
    }
}

/// The end of the last outline that a standby topic has applied completely
/// (docs/design/standby.md#reconciliation).
///
/// The topic's positions and deletions include the effects of all earlier messages. The mark is
/// stored as a position whose origin stands for the primary's log. A job queue has it from its first
/// import until its leader has deleted the replaced forms (docs/design/jobs.md#one-log).
public enum OutlineMark {
    /// The key of the position.
    public static let key = UInt64.max

    /// Returns the position that stores a mark.
    public static func position(at end: Sequence, of history: UniqueID) -> CopyPosition {
        CopyPosition(origin: Timestamp(history.high ^ history.low), next: end)
    }

    /// Returns the mark among a topic's positions, unless it belongs to another log.
    public static func end(in positions: CopyPositions, of history: UniqueID) -> Sequence? {
        positions[key].flatMap { $0 == position(at: $0.next, of: history) ? $0.next : nil }
    }
}

/// The time up to which a lost primary may have run the schedules of a job queue
/// (docs/design/jobs.md#schedules).
public enum ScheduleMark {
    /// The key of the position, which outlines carry like that of an origin.
    public static let key = ErasureList.singleKeys.lowerBound - 1

    /// Returns the position that stores a mark.
    public static func position(at time: Timestamp) -> CopyPosition {
        CopyPosition(next: Sequence(1), lastTime: time)
    }

    /// Returns the mark among a job queue's positions, or zero.
    public static func time(in positions: CopyPositions) -> Timestamp {
        positions[key]?.lastTime ?? .zero
    }
}

/// The time up to which a purge has freed the deduplication IDs of a job queue
/// (docs/design/sqs.md#queue-features).
public enum FreedIDsMark {
    /// The key of the position, which outlines carry like that of an origin.
    public static let key = ScheduleMark.key - 1

    /// Returns the position that stores a mark.
    public static func position(at time: Timestamp) -> CopyPosition {
        CopyPosition(next: Sequence(1), lastTime: time)
    }

    /// Returns the mark among a job queue's positions, or zero.
    public static func time(in positions: CopyPositions) -> Timestamp {
        positions[key]?.lastTime ?? .zero
    }
}

/// The sequence before which a queue has sent all dead jobs to its `dead_queue`
/// (docs/design/jobs.md#dead-letter-queues).
///
/// The earlier dead jobs that it still has are expired, so a new leader need not read them.
public enum DeadJobsMark {
    /// The key of the position, which outlines carry like that of an origin.
    public static let key = FreedIDsMark.key - 1
}

/// The time up to which a job queue may have removed jobs without an outcome
/// (docs/design/jobs.md#outcomes).
///
/// An earlier outcome may not be that of the newest job with its ID.
public enum LostOutcomesMark {
    /// The key of the position, which outlines carry like that of an origin.
    public static let key = DeadJobsMark.key - 1

    /// Returns the position that stores a mark.
    public static func position(at time: Timestamp) -> CopyPosition {
        CopyPosition(next: Sequence(1), lastTime: time)
    }

    /// Returns the mark among a job queue's positions, or zero.
    public static func time(in positions: CopyPositions) -> Timestamp {
        positions[key]?.lastTime ?? .zero
    }
}

/// The time from which a job queue's deaths are events in its deduplication window
/// (docs/design/jobs.md#outcomes).
public enum FirstDeathMark {
    /// The key of the position, whose `lastTime` is that time.
    public static let key = LostOutcomesMark.key - 1
}

/// The note that a standby reads a job queue, and may lack jobs that have left for other queues
/// (docs/design/jobs.md#dead-letter-queues).
///
///     field     meaning
///     origin    a number that stands for the queue's log, so that no copy takes the mark for its own
///     next      the first sequence whose bytes are kept, or 1 if none are
///     lastTime  the time of the standby's last progress, or 0 if no bytes are kept
public enum DeparturesMark {
    /// The key of the position, which is the lowest one of a mark.
    public static let key = FirstDeathMark.key - 1
}

extension CopyPositions {
    /// The sorted keys, without those of the ``ErasureList`` and the ``OutlineMark``.
    public var originKeys: [UInt64] { keys.filter { $0 < ErasureList.singleKeys.lowerBound } }
}
