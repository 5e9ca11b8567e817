package import Hummingbird
import Synchronization

/// Bounds the HTTP requests that wait for another server at the same time.
package final class CallLimit: Sendable {
    private let limit: Int
    private let running = Atomic(0)

    /// At most `limit` calls run at once.
    package init(_ limit: Int) { self.limit = limit }

    /// Returns the response that `body` makes, or 429 if too many calls are running.
    package func respond(_ body: () async throws -> Response) async rethrows -> Response {
        let count = running.add(1, ordering: .relaxed).newValue
        defer { running.subtract(1, ordering: .relaxed) }
        guard count <= limit else {
            return .error(.tooManyRequests, "Too many requests are in progress. Try again.")
        }
        return try await body()
    }
}
