import Glibc
import Synchronization

/// The blocking calls on a data directory that are in progress, on any thread.
///
/// Time is counted in the watchdog's ticks. A call therefore reads no clock, and a process that was
/// paused does not mistake the pause for a hung disk.
final class DiskCalls: Sendable {
    /// A call that has not returned.
    struct Call: Sendable {
        let number: UInt64
        let operation: String
        let path: String
        let startTick: Int
    }

    private struct State {
        /// The oldest call is first.
        var calls: [Call] = []
        var count: UInt64 = 0
        var tick = 0
        var lastSyncTick = 0
    }

    /// The operation of the calls that wait for the device.
    static let sync = "sync"

    private let state = Mutex(State())

    /// Runs `body` as a tracked call, and preserves its `errno`.
    func track<Value>(_ operation: String, _ path: String, _ body: () -> Value) -> Value {
        let number = state.withLock { state in
            state.count += 1
            state.calls.append(
                Call(number: state.count, operation: operation, path: path, startTick: state.tick)
            )
            if operation == Self.sync { state.lastSyncTick = state.tick }
            return state.count
        }
        let value = body()
        let code = errno
        state.withLock { $0.calls.removeAll { $0.number == number } }
        errno = code
        return value
    }

    /// Advances the time by one tick.
    func tick() { state.withLock { $0.tick += 1 } }

    /// The oldest call, if it has lasted for at least `ticks`.
    func call(lasting ticks: Int) -> Call? {
        state.withLock { state in
            state.calls.first.flatMap { state.tick - $0.startTick >= ticks ? $0 : nil }
        }
    }

    /// Whether no sync is in progress, and none has started within the last `ticks`.
    func hasNoSync(within ticks: Int) -> Bool {
        state.withLock { state in
            state.tick - state.lastSyncTick >= ticks
                && !state.calls.contains { $0.operation == Self.sync }
        }
    }
}
