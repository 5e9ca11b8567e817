import WiberBase

/// The measurement of one peer's clock (docs/design/time.md#clock-bounds).
///
/// Each probe confines the offset between the two monotonic clocks to a range, whatever the delay
/// in either direction. The measurement is the intersection of all those ranges, each widened by
/// the drift that is possible since it was taken.
struct PeerClock {
    /// Probes with a longer round trip are ignored, and older measurements are not used.
    private static let ageMax = Instant.Span.seconds(1)

    let node: NodeID
    var state = ClockStateFilter()
    private(set) var roundTrip = Instant.Span(nanoseconds: 0)
    private var last: (probe: ClockProbe, at: Instant)?
    /// The peer's monotonic clock, as of the last probe.
    private var monotonic = ClockRange(0)

    init(node: NodeID) { self.node = node }

    /// The maximum error that the peer claims, in nanoseconds.
    var error: Int64 { Int64(min(last?.probe.error.nanoseconds ?? 0, ClockLimits.errorMax)) }

    /// Adds a probe that arrived at `now`, unless it is impossible or out of date.
    mutating func add(_ probe: ClockProbe, at now: Instant, _ settings: ClockSettings) {
        let elapsed = now.since(probe.echo)
        // The peer measured the echo's age with its own clock, which may run faster.
        let drift = settings.drift(over: elapsed)
        guard probe.echo <= now, probe.sentAt.nanoseconds < ClockLimits.uptimeMax,
            probe.echoAge.nanoseconds <= elapsed.nanoseconds + UInt64(drift)
        else { return }
        let trip = elapsed.nanoseconds - min(elapsed.nanoseconds, probe.echoAge.nanoseconds)
        guard trip <= Self.ageMax.nanoseconds else { return }
        let low = Int64(probe.sentAt.nanoseconds) - Int64(clamping: now.nanoseconds)
        var range = ClockRange(low: low, high: low + Int64(trip) + drift)
        if Mutant.delayAssumedSymmetric.isOn { range = ClockRange(range.middle) }
        if let last, last.probe.incarnation == probe.incarnation {
            guard probe.sentAt > last.probe.sentAt else { return }
            let known = monotonic.widened(by: settings.drift(over: now.since(last.at)))
            // Disjoint ranges mean that a machine was suspended, so the old range is dropped.
            if known.distance(to: range) == 0 {
                range = ClockRange(
                    low: max(known.low, range.low),
                    high: min(known.high, range.high)
                )
            }
        }
        monotonic = range
        roundTrip = Instant.Span(nanoseconds: trip)
        last = (probe, now)
    }

    /// The peer's system clock; `nil` without a recent probe.
    func systemClock(at now: Instant, _ settings: ClockSettings) -> ClockRange? {
        guard let last, now.since(last.at) <= Self.ageMax else { return nil }
        return monotonic.shifted(by: last.probe.wall.offset(at: last.probe.sentAt))
            .widened(by: settings.drift(over: now.since(last.at)))
    }

    /// The peer's cluster time; `nil` without a recent probe, or if the peer has none.
    func clusterTime(at now: Instant) -> ClockRange? {
        guard let last, now.since(last.at) <= Self.ageMax, last.probe.clusterTime != .zero else {
            return nil
        }
        return monotonic.shifted(by: last.probe.clusterTime.offset(at: last.probe.sentAt))
    }
}
