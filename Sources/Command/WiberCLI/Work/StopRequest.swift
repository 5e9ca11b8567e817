import Synchronization

/// A request to shut down, for which any number of tasks can wait.
final class StopRequest: Sendable {
    private struct State {
        var isMade = false
        var nextID = 0
        var waiters: [Int: AsyncStream<Never>.Continuation] = [:]
    }

    private let state = Mutex(State())

    var isMade: Bool { state.withLock(\.isMade) }

    func make() {
        let waiters = state.withLock { state in
            state.isMade = true
            return state.waiters.values
        }
        for waiter in waiters { waiter.finish() }
    }

    /// Returns once the request is made, the task is cancelled or `timeout` has passed.
    func wait(upTo timeout: Duration? = nil) async {
        let (end, waiter) = AsyncStream<Never>.makeStream()
        let id = state.withLock { state in
            state.nextID += 1
            state.waiters[state.nextID] = waiter
            return state.nextID
        }
        defer { state.withLock { $0.waiters[id] = nil } }
        guard !isMade else { return }
        let timer = timeout.map { timeout in
            Task {
                try await Task.sleep(for: timeout)
                waiter.finish()
            }
        }
        defer { timer?.cancel() }
        for await _ in end {}
    }
}
