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
        guard timing.total > Self.slowTurn else { return }
        slowCount += 1
        guard lastLine.pauseEnd <= shard.now || took / 2 > lastLine.nanoseconds else { return }
        lastLine = (shard.now + Self.logPause, took)
        var facts = [("ms", "\(took / 1_000_000)"), ("cause", cause(timing.longest))]
        if timing.longest != .inspection, let turn = shard.work.lastTurn {
            // Little work in a slow turn points to the machine, and not to a client.
            facts += [("most_work", turn.busiest.rawValue), ("work_kib", "\(turn.total >> 10)")]
        }
        facts.append(("slow_turns_so_far", "\(slowCount)"))
        shard.trace(.warning, "slow turn of the event loop", facts)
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
