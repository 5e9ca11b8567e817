import NIOConcurrencyHelpers
import NIOCore

/// A value behind a lock, on which tasks can wait for a condition.
///
/// All waits in this library go through it, so it alone deals with deadlines and cancellation.
final class Monitor<Value: Sendable>: Sendable {
    private struct State {
        var value: Value
        /// Counts the wake-ups, so that a task notices one between its check and its suspension.
        var generation: UInt64 = 0
        var waiters: [CheckedContinuation<Void, Never>] = []
    }

    /// The standard `Mutex` hands a contended lock over in the kernel, which is far slower here.
    private let state: NIOLockedValueBox<State>
    private let timers: any EventLoop

    init(_ value: Value, timers: any EventLoop) {
        state = NIOLockedValueBox(State(value: value))
        self.timers = timers
    }

    /// Accesses the value in a way that no waiting task needs to see.
    func access<Result: Sendable>(_ body: (inout Value) throws -> Result) rethrows -> Result {
        try state.withLockedValue { try body(&$0.value) }
    }

    /// Changes the value, and makes the waiting tasks check their conditions again.
    func update<Result: Sendable>(_ body: (inout Value) -> Result) -> Result {
        let (result, waiters) = state.withLockedValue { state in
            let result = body(&state.value)
            state.generation &+= 1
            defer { state.waiters = [] }
            return (result, state.waiters)
        }
        for waiter in waiters { waiter.resume() }
        return result
    }

    /// Returns the first result of `check` that is not `nil`; `nil` once the deadline has passed.
    ///
    /// - Throws: ``WiberError/Code/cancelled``, and the errors of `check`.
    func wait<Result: Sendable>(
        until deadline: ContinuousClock.Instant?,
        _ check: (inout Value) throws -> Result?
    ) async throws -> Result? {
        while true {
            if Task.isCancelled { throw WiberError.taskCancelled }
            let (result, generation) = try state.withLockedValue {
                (try check(&$0.value), $0.generation)
            }
            if let result { return result }
            let remaining = deadline.map { $0 - .now }
            if let remaining, remaining <= .zero { return nil }
            let timer = remaining.map { remaining in
                timers.scheduleTask(in: TimeAmount(min(remaining, .seconds(3_600)))) { self.wake() }
            }
            await suspend(during: generation)
            timer?.cancel()
        }
    }

    private func wake() { update { _ in } }

    private func suspend(during generation: UInt64) async {
        await withTaskCancellationHandler {
            await withCheckedContinuation { waiter in
                let isWaiting = state.withLockedValue { state in
                    if state.generation == generation { state.waiters.append(waiter) }
                    return state.generation == generation
                }
                if !isWaiting { waiter.resume() }
            }
        } onCancel: {
            wake()
        }
    }
}
