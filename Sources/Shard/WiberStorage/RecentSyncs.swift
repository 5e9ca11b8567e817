package import WiberBase

/// The durations of the last syncs of the write-ahead log.
package struct RecentSyncs {
    private static let count = 8
    /// The time after which the syncs say nothing about the disk.
    private static let lifetime = Instant.Span.seconds(600)

    private var durations = RingBuffer<Instant.Span>()
    private var last = Instant.zero

    mutating func add(_ duration: Instant.Span, at now: Instant) {
        if durations.count == Self.count { durations.popFirst() }
        durations.append(duration)
        last = now
    }

    /// The time that six of the last eight syncs have needed at least; `nil` if they are too old.
    package func typical(at now: Instant) -> Instant.Span? {
        guard durations.count == Self.count, now.since(last) < Self.lifetime else { return nil }
        return (0..<Self.count).map { durations[$0] }.sorted()[2]
    }
}
