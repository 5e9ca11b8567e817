import Synchronization

/// Limits the rate at which all searches of a node read, so that they cannot starve publishers.
///
/// The size of a read is known only afterwards, so each read delays the next one.
final class SearchBudget: Sendable {
    /// The bytes of replies that the node reads for searches in a second.
    static let bytesPerSecond = 32 << 20
    /// The bytes that a read counts for in addition to its reply, because it needs a read index.
    static let readOverhead = 16 << 10

    private let nextRead = Mutex<ContinuousClock.Instant?>(nil)

    /// The time for which a search must wait before it reads.
    func delay(at now: ContinuousClock.Instant = .now) -> Duration {
        max(.zero, nextRead.withLock { $0 ?? now } - now)
    }

    /// Counts a read that began at `start`; idle time earns no credit.
    func charge(bytes: Int, since start: ContinuousClock.Instant) {
        let cost = Duration.seconds(bytes + Self.readOverhead) / Self.bytesPerSecond
        nextRead.withLock { $0 = max($0 ?? start, start) + cost }
    }
}
