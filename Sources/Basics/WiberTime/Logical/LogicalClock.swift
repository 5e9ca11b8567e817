public import WiberBase

/// A node's hybrid logical clock (Kulkarni et al., 2014) and its Lamport clock (Lamport, 1978).
///
/// The hybrid clock is a single count of nanoseconds: the later of cluster time and one more than
/// any value seen. It stays within a second of cluster time. Values beyond that are ignored, so a
/// wrong time cannot spread from one topic or node to another.
public struct LogicalClock: Sendable {
    /// How far a client's `Wiber-After` may be ahead of cluster time.
    public static let clientLeadMax = Instant.Span.milliseconds(500)

    /// The highest values that this node has issued or seen.
    public private(set) var latest = LogicalTime.zero

    /// Creates a clock with both values at zero.
    public init() {}

    /// The earliest timestamp that the next event may have.
    public func nextTimestamp(at clusterTime: Timestamp) -> Timestamp {
        // A larger lead means that cluster time has stepped back, and this clock follows it.
        guard latest.hlc <= clusterTime.adding(ClockLimits.leadMax) else { return clusterTime }
        return max(clusterTime, latest.hlc.next)
    }

    /// The lowest Lamport value that the next event may have.
    public var nextLamport: UInt64 { latest.lamport + 1 }

    /// Advances both clocks for a message to another node, and returns their values.
    public mutating func tick(at clusterTime: Timestamp) -> LogicalTime {
        latest = LogicalTime(hlc: nextTimestamp(at: clusterTime), lamport: nextLamport)
        return latest
    }

    /// Raises the hybrid clock to `hlc`.
    ///
    /// - Returns: `false` if the value is too far ahead and was ignored.
    @discardableResult
    public mutating func merge(hlc: Timestamp, at clusterTime: Timestamp) -> Bool {
        let limit = clusterTime.adding(ClockLimits.leadMax)
        guard hlc <= limit else { return false }
        if hlc > latest.hlc || latest.hlc > limit { latest.hlc = hlc }
        return true
    }

    /// Raises the Lamport clock to `lamport`, unless no clock can have counted that far.
    public mutating func merge(lamport: UInt64) {
        if lamport < LogicalTime.lamportEnd { latest.lamport = max(latest.lamport, lamport) }
    }

    /// The highest values that a client may ask to be ordered after.
    ///
    /// A Lamport clock cannot have ticked more than once per microsecond since 1970. That limit
    /// also keeps its values exact in JSON numbers.
    public func clientLimit(at clusterTime: Timestamp) -> LogicalTime {
        let hlc = clusterTime.adding(Self.clientLeadMax.nanoseconds)
        return LogicalTime(
            hlc: max(hlc, nextTimestamp(at: clusterTime)),
            lamport: max(latest.lamport, clusterTime.rawValue / 1_000)
        )
    }
}
