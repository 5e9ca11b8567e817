import CWiber
import CoreFoundation
import Glibc
import WiberBase
import WiberNode
public import WiberShardContext

/// The machine's monotonic clock and wall clock, as the shard sees them.
public struct SystemClock: Sendable {
    /// The longest gap between the two monotonic readings of a good pair, in nanoseconds.
    private static let gapMax: UInt64 = 50_000
    private static let attemptsMax = 4

    private let offsetNanoseconds: Int64

    /// Adds `offsetNanoseconds` to every reading of the wall clock, for demos and tests.
    public init(offsetNanoseconds: Int64 = 0) { self.offsetNanoseconds = offsetNanoseconds }

    /// The monotonic clock alone.
    static var now: Instant { Instant(nanoseconds: wiber_monotonic_nanoseconds()) }

    /// The monotonic clock as of the kernel's last tick, in nanoseconds, which is faster to read.
    static func coarseNanoseconds() -> UInt64 {
        var time = timespec()
        clock_gettime(CLOCK_MONOTONIC_COARSE, &time)
        return UInt64(time.tv_sec) &* 1_000_000_000 &+ UInt64(time.tv_nsec)
    }

    /// The CPU time that the calling thread has used.
    static var threadTime: Instant.Span {
        var time = timespec()
        clock_gettime(CLOCK_THREAD_CPUTIME_ID, &time)
        return Instant.Span(nanoseconds: UInt64(time.tv_sec) * 1_000_000_000 + UInt64(time.tv_nsec))
    }

    /// The kernel's maximum error of the wall clock, or `nil` if the clock is not synchronized.
    static var error: Instant.Span? {
        let microseconds = wiber_clock_error_microseconds()
        return microseconds < 0 ? nil : Instant.Span(nanoseconds: UInt64(microseconds) * 1_000)
    }

    /// Whether the kernel confirms that NTP keeps the wall clock synchronized.
    package static var isSynchronized: Bool { error != nil }

    /// Both clocks at the same moment.
    ///
    /// A thread that is preempted between the readings would report a step of the wall clock that
    /// never happened. Two monotonic readings around the wall clock's detect that.
    public var time: ShardTime {
        var attempts = 1
        while true {
            let before = wiber_monotonic_nanoseconds()
            let wall = wiber_wall_nanoseconds()
            let gap = wiber_monotonic_nanoseconds() &- before
            if gap <= Self.gapMax || attempts == Self.attemptsMax {
                return ShardTime(now: Instant(nanoseconds: before &+ gap / 2), wall: shifted(wall))
            }
            attempts += 1
        }
    }

    private func shifted(_ wall: UInt64) -> Timestamp {
        let size = offsetNanoseconds.magnitude
        return Timestamp(offsetNanoseconds < 0 ? wall - min(wall, size) : wall &+ size)
    }
}
