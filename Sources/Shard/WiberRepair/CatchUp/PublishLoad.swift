import WiberBase

/// Measures the publish rate, so that catch-up can leave capacity for it.
struct PublishLoad {
    /// The bytes per interval below which publishers count as idle.
    ///
    /// They are still busy if they wait for commits half of the time, because a client that
    /// publishes small messages one by one writes few bytes.
    private static let idleBytes: UInt64 = 16 << 10
    private static let interval = Instant.Span.milliseconds(100)

    private var since = Instant.zero
    private var previousTotal: UInt64 = 0

    /// Whether publishers have been idle for a second.
    private(set) var isIdle = true
    private var busyAt = Instant.zero
    private var waitedNanoseconds: UInt64 = 0

    /// Records the time that a publisher has waited for a commit.
    mutating func waited(_ span: Instant.Span) { waitedNanoseconds &+= span.nanoseconds }

    /// Takes the running total of appended bytes, and updates the load at most once per interval.
    mutating func sample(_ totalBytes: UInt64, at now: Instant) {
        let elapsed = now.since(since)
        guard elapsed >= Self.interval else { return }
        let share = Self.interval.nanoseconds
        let bytes = (totalBytes &- previousTotal) / max(1, elapsed.nanoseconds / share)
        previousTotal = totalBytes
        since = now
        if bytes >= Self.idleBytes || waitedNanoseconds >= elapsed.nanoseconds / 2 { busyAt = now }
        waitedNanoseconds = 0
        isIdle = busyAt == .zero || now.since(busyAt) >= .seconds(1)
    }
}
