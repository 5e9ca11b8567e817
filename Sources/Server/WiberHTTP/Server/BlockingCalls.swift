import Foundation
package import Hummingbird
import Synchronization

/// Runs blocking clients for HTTP requests, each on a thread of its own.
package final class BlockingCalls: Sendable {
    private let limit: Int
    private let running = Mutex(0)

    /// At most `limit` calls run at once.
    package init(limit: Int) { self.limit = limit }

    /// Returns the response that `body` makes, or 429 if too many calls are running.
    package func respond(_ body: @escaping @Sendable () -> Response) async -> Response {
        let isAdmitted = running.withLock { count in
            guard count < limit else { return false }
            count += 1
            return true
        }
        guard isAdmitted else {
            return .error(.tooManyRequests, "Too many requests are in progress. Try again.")
        }
        defer { running.withLock { $0 -= 1 } }
        return await withCheckedContinuation { continuation in
            Thread.detachNewThread { continuation.resume(returning: body()) }
        }
    }
}
