import CWiber
import NIOCore
import WiberBase
import WiberNode
import WiberShardContext

// SAFETY: the variables are accessed only on the host's loop.
/// The host's own work of each second, in one wake-up of the shard's loop.
final class Housekeeping: @unchecked Sendable {
    private static let interval = TimeAmount.seconds(1)

    private let host: ShardHost
    /// The kernel's clock error as the shard knows it, which assumes an unsynchronized clock at first.
    private var clockError: Instant.Span?

    init(_ host: ShardHost) { self.host = host }

    /// Does the work now, and then once a second until the host closes.
    func start() {
        run()
        host.loop.scheduleRepeatedTask(initialDelay: Self.interval, delay: Self.interval) { task in
            if self.host.isEnding { task.cancel() } else { self.run() }
        }
    }

    private func run() {
        if case let error = SystemClock.error, error != clockError {
            clockError = error
            host.handle(.clockError(error))
        }
        if host.core.shouldReleaseMemory() { wiber_trim_heap() }
        host.core.recordLoop(cpuTime: SystemClock.threadTime, at: SystemClock.now)
    }
}
