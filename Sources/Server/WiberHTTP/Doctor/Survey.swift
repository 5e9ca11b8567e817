import Synchronization

/// Runs a check that asks other nodes, at most once at a time, and shares its result.
///
/// A result is reused for five times as long as the check took, and for at least a second. So
/// the cost does not depend on the number of readers, and nothing runs while nobody asks.
final class Survey<Value: Sendable>: Sendable {
    /// The outcome of one check.
    struct Result: Sendable {
        let value: Value
        let started: ContinuousClock.Instant
        fileprivate let finished: ContinuousClock.Instant

        fileprivate var expiry: ContinuousClock.Instant {
            finished + min(max((finished - started) * 5, .seconds(1)), .seconds(30))
        }
    }

    /// The time for which a result stands in for a newer one that is not ready.
    private static var fallbackTime: Duration { .seconds(60) }

    private let patience: Duration
    private let check: @Sendable () async -> Value
    private let state = Mutex<(last: Result?, isRunning: Bool)>((nil, false))

    /// A reader waits up to `patience` for a check, and a third of that if it has a fallback.
    init(patience: Duration = .seconds(3), _ check: @escaping @Sendable () async -> Value) {
        self.patience = patience
        self.check = check
    }

    /// Returns a recent result; `nil` if the check is slow, in which case it goes on.
    func result() async -> Result? {
        let start = ContinuousClock.now
        let (last, mustStart) = state.withLock { state in
            let mustStart = !state.isRunning && (state.last?.expiry ?? start) <= start
            if mustStart { state.isRunning = true }
            return (state.last, mustStart)
        }
        if let last, start < last.expiry { return last }
        if mustStart {
            Task {
                let result = Result(value: await check(), started: start, finished: .now)
                state.withLock { $0 = (result, false) }
            }
        }
        let fallback = last.flatMap { start < $0.finished + Self.fallbackTime ? $0 : nil }
        let deadline = start + (fallback == nil ? patience : patience / 3)
        while true {
            let newest = state.withLock { $0.last }
            if newest?.started != last?.started { return newest }
            guard .now < deadline, (try? await Task.sleep(for: .milliseconds(5))) != nil else {
                return fallback
            }
        }
    }
}
