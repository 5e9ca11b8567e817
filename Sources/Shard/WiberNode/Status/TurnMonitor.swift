import WiberBase
import WiberFrontend
import WiberShardContext

/// Keeps the duration of the longest recent turn, and logs slow turns with their cause.
///
/// It also measures how busy the event loop is.
final class TurnMonitor {
    private static let slowTurn = Instant.Span.milliseconds(100)
    /// The metric covers this window and the one before, so that no scrape misses a slow turn.
    private static let window = Instant.Span.seconds(60)
    /// The minimum time between two log lines, unless the second turn is twice as slow.
    private static let logPause = Instant.Span.seconds(1)
    /// The minimum time between two readings of the CPU time, while the turns are fast.
    private static let cpuInterval = Instant.Span.milliseconds(10)

    private let shard: ShardContext
    private let frontend: Frontend
    /// The longest turns, in nanoseconds.
    private var longest: (current: UInt64, previous: UInt64) = (0, 0)
    private var windowEnd = Instant.zero
    private var slowCount: UInt64 = 0
    private var lastLine = (pauseEnd: Instant.zero, nanoseconds: UInt64(0))
    /// The duration of the turns since the last sample, in nanoseconds.
    private var turnTime: UInt64 = 0
    /// The thread's CPU time and the loop's busy time in nanoseconds, over the last ``window``.
    private var samples = RingBuffer<(at: Instant, cpuTime: UInt64, busyTime: UInt64)>()
    /// The thread's CPU time in nanoseconds, at the end of a recent turn.
    private var cpuReading = (at: Instant.zero, time: UInt64(0))

    init(_ shard: ShardContext, _ frontend: Frontend) {
        self.shard = shard
        self.frontend = frontend
    }

    func record(_ timing: TurnTiming) {
        let took = timing.total.nanoseconds
        turnTime &+= took
        if windowEnd <= shard.now {
            (longest, windowEnd) = ((0, longest.current), shard.now + Self.window)
        }
        longest.current = max(longest.current, took)
        let cpuTime = takeCPUTime(of: timing)
        guard timing.total > Self.slowTurn else { return }
        slowCount += 1
        guard lastLine.pauseEnd <= shard.now || took / 2 > lastLine.nanoseconds else { return }
        lastLine = (shard.now + Self.logPause, took)
        // A turn whose work alone would have made it slow keeps its cause.
        let isPause = cpuTime.map { $0 < min(took / 2, Self.slowTurn.nanoseconds) } ?? false
        let cause = isPause ? "a pause by the machine" : cause(timing.longest)
        var facts = [("ms", "\(took / 1_000_000)"), ("cause", cause)]
        if let cpuTime { facts.append(("cpu_ms", "\(cpuTime / 1_000_000)")) }
        if timing.longest != .inspection, let turn = shard.work.lastTurn {
            if !isPause { facts.append(("most_work", turn.busiest.rawValue)) }
            facts.append(("work_kib", "\(turn.total >> 10)"))
        }
        facts.append(("slow_turns_so_far", "\(slowCount)"))
        shard.trace(.warning, "slow turn of the event loop", facts)
    }

    /// Returns an upper bound of a turn's CPU time in nanoseconds; `nil` for most fast turns.
    private func takeCPUTime(of timing: TurnTiming) -> UInt64? {
        let isDue = timing.total > Self.cpuInterval || cpuReading.at + Self.cpuInterval <= shard.now
        guard isDue, let time = shard.work.cpuClock?() else { return nil }
        let used = min(time &- cpuReading.time, timing.total.nanoseconds)
        // An inspection can run in the middle of a turn, whose CPU time must still count.
        if timing.longest != .inspection { cpuReading = (shard.now, time) }
        return used
    }

    /// Counts the time since the last sample for which the loop was busy.
    ///
    /// The turns leave out the reads from sockets and TLS, and the CPU time leaves out the waits for
    /// a core, so the larger of the two counts.
    func sample(cpuTime: Instant.Span, at now: Instant) {
        var busyTime: UInt64 = 0
        if let last = samples.last {
            let used = cpuTime.nanoseconds - min(cpuTime.nanoseconds, last.cpuTime)
            busyTime = last.busyTime + min(max(used, turnTime), now.since(last.at).nanoseconds)
        }
        turnTime = 0
        samples.append((now, cpuTime.nanoseconds, busyTime))
        while samples.count > 2, now.since(samples[1].at) >= Self.window { samples.popFirst() }
    }

    /// The share of the last minute for which the loop was busy, in percent.
    var busyPercent: UInt64 {
        guard let first = samples.first, let last = samples.last else { return 0 }
        return (last.busyTime - first.busyTime) * 100
            / max(last.at.since(first.at), Self.window).nanoseconds
    }

    private func cause(_ part: TurnTiming.Part) -> String {
        switch part {
        case .input(let connection):
            frontend.label(of: connection).map { "input from client \($0)" } ?? "input from a peer"
        case .event: "a disk result or a connection event"
        case .end: "work at the end of the turn"
        case .output: "writing to sockets"
        case .inspection: "an HTTP request"
        }
    }

    var metrics: [Metric] {
        [
            Metric(
                name: "wiber_longest_turn_seconds",
                help: "Longest turn of the event loop in the last one to two minutes.",
                kind: .gauge,
                labels: [],
                value: Double(max(longest.current, longest.previous)) / 1e9
            ),
            Metric(
                name: "wiber_event_loop_busy_seconds_total",
                help: "Time for which the event loop has been busy, in seconds.",
                kind: .counter,
                labels: [],
                value: Double(samples.last?.busyTime ?? 0) / 1e9
            ),
            .counter(
                "wiber_slow_turns_total",
                "Turns of the event loop that took over 100 ms.",
                slowCount
            ),
        ]
    }
}
