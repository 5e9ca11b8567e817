import HTTPTypes
import Synchronization
import WiberBase
import WiberManagementAPI

/// Runs a few requests at a time, and pauses after each for three times as long as it took.
///
/// Requests wait instead of being refused, because an exporter asks for all its pages at once.
final class PacedQueue: Sendable {
    /// The error for a request that cannot wait any longer.
    static let busy = APIFailure(
        .overloaded,
        "Too many requests without credentials are in progress. Try again, or log in."
    )

    /// A request that took longer has mostly waited for another node, which costs nothing.
    private static let pauseMax = Duration.seconds(1)
    /// After this time, the client has probably given up.
    private static let waitMax = Duration.seconds(10)

    private struct State {
        var running = 0
        var waiting: [CheckedContinuation<Bool, Never>] = []
    }

    private let runningMax: Int
    private let waitingMax: Int
    private let state = Mutex(State())

    init(runningMax: Int, waitingMax: Int) {
        self.runningMax = runningMax
        self.waitingMax = waitingMax
    }

    /// Returns the result of `body` once it has had its turn, or throws ``busy``.
    func run<Value>(_ body: () async throws -> Value) async throws -> Value {
        let arrival = ContinuousClock.now
        guard await enter() else { throw Self.busy }
        let start = ContinuousClock.now
        defer { leave(after: min(start.duration(to: .now) * 3, Self.pauseMax)) }
        guard arrival.duration(to: start) < Self.waitMax, !Task.isCancelled else { throw Self.busy }
        return try await body()
    }

    private func enter() async -> Bool {
        await withCheckedContinuation { (continuation: CheckedContinuation<Bool, Never>) in
            let verdict = state.withLock { state -> Bool? in
                if state.running < runningMax {
                    state.running += 1
                    return true
                }
                guard state.waiting.count < waitingMax else { return false }
                state.waiting.append(continuation)
                return nil
            }
            if let verdict { continuation.resume(returning: verdict) }
        }
    }

    private func leave(after pause: Duration) {
        Task {
            try? await Task.sleep(for: pause)
            self.passTurn()
        }
    }

    private func passTurn() {
        let next = state.withLock { state -> CheckedContinuation<Bool, Never>? in
            guard state.waiting.isEmpty else { return state.waiting.removeFirst() }
            state.running -= 1
            return nil
        }
        next?.resume(returning: true)
    }
}
