import Synchronization
import WiberNIO

/// Runs a check that asks other nodes, at most once at a time, and shares its result.
///
/// A result is reused for five times as long as the check took, and for at least `reuse`. So
/// the cost does not depend on the number of readers, and nothing runs while nobody asks.
final class Survey<Value: Sendable>: Sendable {
    /// The outcome of one check.
    struct Result: Sendable {
        let value: Value
        let started: ContinuousClock.Instant
        fileprivate let finished: ContinuousClock.Instant
        fileprivate let expiry: ContinuousClock.Instant
    }

    private let patience: Duration
    private let reuse: Duration
    /// The time for which a result stands in for a newer one that is not ready.
    private let fallbackTime: Duration
    private let check: @Sendable () async -> Value
    private let executor = RequestExecutor()
    private let state = Mutex<(last: Result?, isRunning: Bool)>((nil, false))

    /// A reader waits up to `patience` for a check, and a third of that if it has a fallback.
    init(
        patience: Duration = .seconds(3),
        reuse: Duration = .seconds(1),
        fallbackTime: Duration = .seconds(60),
        _ check: @escaping @Sendable () async -> Value
    ) {
        self.patience = patience
        self.reuse = reuse
        self.fallbackTime = fallbackTime
        self.check = check
    }

    /// Returns a recent result; `nil` if the check is slow, in which case it goes on.
    ///
    /// A result that is older than `change` is not reused.
    func result(after change: ContinuousClock.Instant? = nil) async -> Result? {
        let start = ContinuousClock.now
        let (last, mustStart) = state.withLock { state in
            if let change, let last = state.last, last.started < change { state.last = nil }
            let mustStart = !state.isRunning && (state.last?.expiry ?? start) <= start
            if mustStart { state.isRunning = true }
            return (state.last, mustStart)
        }
        if let last, start < last.expiry { return last }
        if mustStart {
            Task(executorPreference: executor) { [self] in
                // All readers wait for the check, so it must not queue behind the first one.
                let value = await Party.$current.withValue(.nodes) { await check() }
                let end = ContinuousClock.now
                let life: Duration = min(max((end - start) * 5, reuse), .seconds(30))
                let result = Result(value: value, started: start, finished: end, expiry: end + life)
                state.withLock { $0 = (result, false) }
            }
        }
        let fallback = last.flatMap { start < $0.finished + fallbackTime ? $0 : nil }
        let deadline = start + (fallback == nil ? patience : patience / 3)
        while true {
            if let newest = state.withLock({ $0.last }), newest.started != last?.started {
                guard let change, newest.started < change else { return newest }
                return await result(after: change)
            }
            guard .now < deadline, (try? await Task.sleep(for: .milliseconds(5))) != nil else {
                return fallback
            }
        }
    }
}
