public import WiberBase

/// The readings of the host's clocks at an event.
public struct ShardTime: Sendable {
    /// The monotonic clock, for timeouts and intervals.
    public var now: Instant
    /// The system clock, which is one input to cluster time.
    ///
    /// Safety never depends on it.
    public var wall: Timestamp
    /// Creates a pair of readings.
    public init(now: Instant, wall: Timestamp) {
        self.now = now
        self.wall = wall
    }

    /// The system clock's time at an earlier instant, unless the clock has been set since.
    package func wall(at instant: Instant) -> Timestamp {
        let ago = now.since(instant).nanoseconds
        return Timestamp(wall.rawValue > ago ? wall.rawValue - ago : 0)
    }
}
