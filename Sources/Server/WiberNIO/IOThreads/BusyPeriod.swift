import WiberBase

/// Tells when an event loop has run tasks for so long that it must pause to poll its sockets.
///
/// NIO polls only when no task is due. Two loops that keep sending each other work could therefore
/// leave their sockets unread for good.
struct BusyPeriod {
    /// A loop that has had no work for this long has polled its sockets.
    private static let gap = Instant.Span(nanoseconds: 20_000)
    private static let lengthMax = Instant.Span.milliseconds(1)

    private var start = Instant.zero
    private var end = Instant.zero

    /// Notes that work begins, with none in progress.
    mutating func begin(at now: Instant) {
        if now.since(end) > Self.gap { start = now }
    }

    /// Notes that work has ended.
    mutating func finish(at now: Instant) { end = now }

    /// Notes that the loop has waited for a timer, and has therefore polled.
    mutating func restart(at now: Instant) { start = now }

    func isTooLong(at now: Instant) -> Bool { now.since(start) > Self.lengthMax }
}
