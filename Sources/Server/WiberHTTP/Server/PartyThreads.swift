import Synchronization
import WiberNIO

/// Gives each party one thread, so that a costly request delays only its own party.
final class PartyThreads: Sendable {
    /// Only an account whose user has logged in gets an entry, and an idle one has no thread.
    private let executors = Mutex<[Party: RequestExecutor]>([:])

    /// Runs `body` and its child tasks for a party.
    ///
    /// The current connection then writes its response, which may be a stream, on the same thread.
    func run<Value>(for party: Party, _ body: () async throws -> Value) async throws -> Value {
        let executor = executors.withLock { executors in
            let executor = executors[party] ?? RequestExecutor()
            executors[party] = executor
            return executor
        }
        HTTPConnection.current?.executor.borrowQueue(of: executor)
        return try await withTaskExecutorPreference(executor) {
            try await Party.$current.withValue(party) { try await body() }
        }
    }
}
