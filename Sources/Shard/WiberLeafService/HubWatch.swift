import WiberBase

/// Decides when a leaf looks for a better node of its hub than the one that it has dialed
/// (docs/design/copies.md#link-health).
struct HubWatch {
    enum Step {
        /// The leaf must send a `PING`, so that further silence means something.
        case ping
        /// The leaf must ask another node whether the cluster has lost this one.
        case search
    }

    /// The silences after which each step is due.
    private static let silences = (ping: Instant.Span.seconds(4), search: Instant.Span.seconds(7))
    /// The first and the longest pause between two searches.
    private static let pauses = (first: Instant.Span.seconds(1), last: Instant.Span.seconds(30))

    private var hasPinged = false
    private var pause = Self.pauses.first
    private var nextSearch = Instant.zero
    /// Whether the hub's node is cut off or silent.
    private(set) var isSuspect = false

    /// Returns the step that is due, given the time since anything has arrived from the hub.
    mutating func step(isCutOff: Bool, silence: Instant.Span, at now: Instant) -> Step? {
        isSuspect = isCutOff || silence >= Self.silences.search
        if !isSuspect { pause = Self.pauses.first }
        if silence < Self.silences.ping {
            hasPinged = false
        } else if !hasPinged {
            hasPinged = true
            return .ping
        }
        guard isSuspect, nextSearch <= now else { return nil }
        nextSearch = now + pause
        pause = min(pause.scaled(by: 2), Self.pauses.last)
        return .search
    }
}
