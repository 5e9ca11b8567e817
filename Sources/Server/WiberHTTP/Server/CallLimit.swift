package import Hummingbird
import Synchronization
import WiberBase
import WiberNIO

/// Bounds the HTTP requests that wait for another server at the same time.
///
/// Each call counts for the current ``Party``, so that no account can lock others out.
package final class CallLimit: Sendable {
    private let limit: Int
    private let running = Mutex<[Party: Int]>([:])

    /// At most `limit` calls run at once.
    package init(_ limit: Int) { self.limit = limit }

    /// Returns the response that `body` makes, or 429 if too many calls are running.
    package func respond(_ body: () async throws -> Response) async rethrows -> Response {
        try await run(body)
            ?? .failure(.overloaded, "Too many requests are in progress. Try again.")
    }

    /// Returns the result of `body`, or `nil` if too many calls are running.
    func run<Value>(_ body: () async throws -> Value) async rethrows -> Value? {
        let party = Party.current
        guard enter(party) else { return nil }
        defer { running.withLock { $0[party] = $0[party].flatMap { $0 > 1 ? $0 - 1 : nil } } }
        return try await body()
    }

    private func enter(_ party: Party) -> Bool {
        running.withLock { counts in
            let free = limit - counts.values.reduce(0, +)
            guard party.mayTakePlace(own: counts[party] ?? 0, free: free) else { return false }
            counts[party, default: 0] += 1
            return true
        }
    }
}
