package import Hummingbird
import Synchronization
import WiberAuth
import WiberBase

/// Bounds the HTTP requests that wait for another server at the same time.
///
/// A tenant leaves one place free for every three that it has, so that it cannot lock others out.
package final class CallLimit: Sendable {
    private let limit: Int
    private let running = Mutex<[AccountName: Int]>([:])

    /// At most `limit` calls run at once.
    package init(_ limit: Int) { self.limit = limit }

    /// Returns the response that `body` makes, or 429 if too many calls are running.
    package func respond(_ body: () async throws -> Response) async rethrows -> Response {
        // An admin who visits an account does not compete for that account's places.
        let account = Caller.current.user?.account ?? Caller.current.account
        guard enter(account) else {
            return .failure(.overloaded, "Too many requests are in progress. Try again.")
        }
        defer { running.withLock { $0[account] = $0[account].flatMap { $0 > 1 ? $0 - 1 : nil } } }
        return try await body()
    }

    private func enter(_ account: AccountName) -> Bool {
        running.withLock { counts in
            let (own, free) = (counts[account, default: 0], limit - counts.values.reduce(0, +))
            guard free > 0, account.isGlobal || own == 0 || own < 3 * (free - 1) else {
                return false
            }
            counts[account, default: 0] += 1
            return true
        }
    }
}
