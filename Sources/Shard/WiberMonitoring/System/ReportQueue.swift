import WiberBase

/// Spaces out requests for reports, so that they take only a small part of the node's time.
///
/// Each answer is followed by a pause that grows with its cost. Short pauses add up before they
/// take effect, so that an occasional request never waits.
struct ReportQueue<Request> {
    private static var burst: Instant.Span { .milliseconds(50) }
    private static var requestsMax: Int { 256 }

    private let requestsPerAccountMax: Int
    private var waiting: [(account: AccountName, request: Request)] = []
    /// The end of the pauses for all answers so far.
    private var busyUntil = Instant.zero

    init(requestsPerAccountMax: Int) { self.requestsPerAccountMax = requestsPerAccountMax }

    var isEmpty: Bool { waiting.isEmpty }

    /// Adds a request, and returns `false` if too many wait.
    mutating func add(_ request: Request, of account: AccountName) -> Bool {
        guard waiting.count < Self.requestsMax,
            waiting.count(where: { $0.account == account }) < requestsPerAccountMax
        else { return false }
        waiting.append((account, request))
        return true
    }

    /// Removes the oldest request, if it may be answered now.
    mutating func takeDue(at now: Instant) -> Request? {
        guard !waiting.isEmpty, busyUntil <= now + Self.burst else { return nil }
        return waiting.removeFirst().request
    }

    /// Adds the pause for an answer.
    mutating func pause(for span: Instant.Span, at now: Instant) {
        busyUntil = max(busyUntil, now) + span
    }
}
