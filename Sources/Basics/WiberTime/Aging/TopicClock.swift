public import WiberBase

/// A topic's newest timestamp, advanced by the time that has passed since.
///
/// Timestamps never go back. If a topic was stamped in the future, its timestamps and its limits
/// continue by this clock until cluster time catches up.
public struct TopicClock: Sendable {
    /// The clock loses one part in this many, so that it cannot outrun real time, and so that a
    /// small lead disappears: one second takes about two minutes.
    private static let slowdown: UInt64 = 128

    private var newest = Timestamp.zero
    private var since = Instant.zero
    /// The timestamp since which this replica has seen no jump.
    private var steadySince = Timestamp.zero
    private var wasAhead = false

    /// Creates the clock of an empty topic.
    public init() {}

    /// Notes the newest timestamp in the log.
    ///
    /// Repeating a value changes nothing.
    public mutating func follow(_ timestamp: Timestamp, at now: Instant) {
        guard timestamp != newest else { return }
        let elapsed = now.since(since).nanoseconds
        let latest = newest.adding(elapsed).adding(elapsed / Self.slowdown + ClockLimits.leadMax)
        if newest == .zero || timestamp > latest || timestamp < steadySince {
            steadySince = timestamp
        }
        newest = timestamp
        since = now
    }

    /// The topic's time; zero for an empty log.
    public func time(at now: Instant) -> Timestamp {
        guard newest != .zero else { return .zero }
        let elapsed = now.since(since).nanoseconds
        return newest.adding(elapsed - elapsed / Self.slowdown)
    }

    /// The time against which a message ages if cluster time cannot say how old it is.
    ///
    /// Timestamps may have jumped before this replica began to follow them, so an earlier message
    /// is only as old as the time that has passed since.
    func time(for stamp: Timestamp, at now: Instant) -> Timestamp {
        time(at: now).subtracting(steadySince.subtracting(stamp.rawValue).rawValue)
    }

    /// How far the topic is ahead of `clusterTime`; `nil` if that is a second or less.
    public func lead(over clusterTime: Timestamp, at now: Instant) -> Instant.Span? {
        let time = time(at: now)
        guard time > clusterTime.adding(ClockLimits.leadMax) else { return nil }
        return Instant.Span(nanoseconds: time.rawValue - clusterTime.rawValue)
    }

    /// Records whether the topic is ahead of cluster time, and returns whether that changed.
    public mutating func setAlarm(_ isAhead: Bool) -> Bool {
        defer { wasAhead = isAhead }
        return isAhead != wasAhead
    }
}
