public import WiberBase

/// Counts events in the last 16 periods of 2 seconds, without a timer or an allocation.
struct RecentCounts: Sendable {
    /// The length of a period, in nanoseconds.
    static let periodLength: UInt64 = 2_000_000_000
    /// The number of complete periods that are kept besides the current one.
    static let periodsMax: UInt64 = 15

    private var counts = SIMD16<UInt32>()
    /// The period of the last event.
    private var newest: UInt64 = 0

    static func period(of instant: Instant) -> UInt64 { instant.nanoseconds / periodLength }

    mutating func add(_ count: UInt64, at now: Instant) {
        guard count > 0 else { return }
        let period = Self.period(of: now)
        if period > newest + Self.periodsMax { (counts, newest) = (SIMD16(), period) }
        while newest < period {
            newest += 1
            counts[Int(newest % 16)] = 0
        }
        let index = Int(newest % 16)
        counts[index] = UInt32(clamping: UInt64(counts[index]) + min(count, 1 << 32))
    }

    func sum(_ periods: Range<UInt64>) -> Int64 {
        var sum: Int64 = 0
        for period in periods where period <= newest && period + Self.periodsMax >= newest {
            sum += Int64(counts[Int(period % 16)])
        }
        return sum
    }
}

/// The messages that have recently joined a backlog, and those that were deleted from it.
public struct Inflow: Sendable {
    private(set) var arrived = RecentCounts()
    private(set) var deleted = RecentCounts()

    /// Creates counts of zero.
    public init() {}

    /// Counts new and deleted messages.
    public mutating func add(arrived: UInt64, deleted: UInt64, at now: Instant) {
        self.arrived.add(arrived, at: now)
        self.deleted.add(deleted, at: now)
    }

    /// Forgets the deletions, for a consumer that is ahead of them.
    mutating func ignoreDeletions() { deleted = RecentCounts() }
}
