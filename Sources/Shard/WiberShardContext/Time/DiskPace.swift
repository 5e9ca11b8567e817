package import WiberBase

/// Extends the waits of clients and commands while the cluster's disks are slow but working.
///
/// A wait grows only if a slow write has finished recently and a disk is busy now. A healthy
/// cluster, or one with a disk that hangs, keeps its short timeouts.
package struct DiskPace {
    /// The most that is added to a wait, which the command-line tools allow for.
    private static let allowanceMax = Instant.Span.seconds(30)
    /// How long a slow write is remembered.
    private static let memory = Instant.Span.seconds(600)
    /// How long a disk still counts as busy.
    ///
    /// This bridges the gap between two slow writes, in which a disk looks healthy.
    private static let busySpan = Instant.Span.seconds(2)

    private var slowest: (took: Instant.Span, at: Instant)?
    private var busyAt = Instant.zero

    /// Records that a write is overdue on this node or on another one.
    package mutating func noteBusy(at now: Instant) { busyAt = now }

    /// Records an overdue write that has finished, unless it was long enough to be an outage.
    package mutating func noteFinished(after took: Instant.Span, at now: Instant) {
        guard took <= Self.allowanceMax else { return }
        let isForgotten = slowest.map { now.since($0.at) > Self.memory } ?? true
        slowest = (isForgotten ? took : max(took, slowest?.took ?? took), now)
    }

    /// `wait`, plus the time for the few writes in a row that a request can depend on.
    package func extended(_ wait: Instant.Span, at now: Instant) -> Instant.Span {
        guard let slowest, now.since(slowest.at) <= Self.memory, now.since(busyAt) <= Self.busySpan
        else { return wait }
        let allowance = min(slowest.took.scaled(by: 8), Self.allowanceMax)
        return Instant.Span(nanoseconds: wait.nanoseconds + allowance.nanoseconds)
    }

    /// Whether a deadline has passed, even with the allowance for slow disks.
    package func isOverdue(_ deadline: Instant, at now: Instant) -> Bool {
        now >= deadline + extended(.seconds(0), at: now)
    }
}
