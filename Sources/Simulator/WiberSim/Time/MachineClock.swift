import WiberBase
import WiberNode
import WiberShardContext

/// A machine's two clocks.
///
/// The monotonic clock may run fast or slow. The system clock runs at the same rate, may be wrong
/// by any amount, and may step.
package struct MachineClock {
    /// True time zero, in nanoseconds since 1970: 2026-01-01.
    package static let epoch: UInt64 = 1_767_225_600_000_000_000
    /// The error that every node claims for its system clock, in nanoseconds.
    static let claimedError: UInt64 = 10_000_000

    /// How much faster than true time both clocks run, in parts per million.
    private let drift: Int64
    /// The monotonic clock at true time zero, in nanoseconds.
    private let uptime: UInt64
    /// How far the system clock is set ahead, in nanoseconds.
    ///
    /// Drift adds to this.
    package private(set) var offset: Int64
    /// The earlier offsets, each with the true time at which a step ended it.
    private var earlier: [(offset: Int64, until: UInt64)] = []

    init(drift: Int64 = 0, offset: Int64 = 0, uptime: UInt64 = 0) {
        self.drift = drift
        self.offset = offset
        self.uptime = uptime
    }

    /// The readings of both clocks at a true time.
    func time(at now: UInt64) -> ShardTime {
        ShardTime(
            now: Instant(nanoseconds: monotonic(at: now)),
            wall: Timestamp(UInt64(Int64(Self.epoch + now) + error(at: now)))
        )
    }

    /// Returns the true time at which an exact clock shows `time`, in nanoseconds.
    static func trueTime(of time: Timestamp) -> UInt64 { max(time.rawValue, epoch) - epoch }

    /// Sets the system clock.
    package mutating func step(to offset: Int64, at now: UInt64) {
        earlier.append((self.offset, now))
        self.offset = offset
    }

    /// The system clock minus true time, in nanoseconds.
    func error(at now: UInt64) -> Int64 { offset + gain(at: now) }

    /// The errors that the system clock would have now with each offset that it had since `start`.
    func errors(at now: UInt64, since start: UInt64 = 0) -> [Int64] {
        earlier.filter { $0.until >= start }.map { $0.offset + gain(at: now) } + [error(at: now)]
    }

    /// Whether the system clock has always been within its claimed error.
    func wasAlwaysRight(at now: UInt64) -> Bool {
        let limit = Self.claimedError - min(Self.claimedError, gain(at: now).magnitude)
        return offset.magnitude < limit && earlier.allSatisfy { $0.offset.magnitude < limit }
    }

    /// The first true time at which the monotonic clock has reached `moment`, or shortly after.
    func trueTime(of moment: Instant, now: UInt64) -> UInt64 {
        let reading = monotonic(at: now)
        guard moment.nanoseconds > reading else { return now }
        let span = moment.nanoseconds - reading
        guard span < 1 << 42 else { return now + (1 << 42) }
        let scaled = span * 1_000_000 / UInt64(1_000_000 + drift)
        return now + scaled + 1_000
    }

    private func monotonic(at now: UInt64) -> UInt64 { uptime + UInt64(Int64(now) + gain(at: now)) }

    private func gain(at now: UInt64) -> Int64 { Int64(now) * drift / 1_000_000 }
}
