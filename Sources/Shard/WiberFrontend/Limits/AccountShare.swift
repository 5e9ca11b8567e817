import WiberAuth
package import WiberBase
import WiberShardContext

/// The resources that the clients of one account use on this node
/// (docs/design/accounts.md#limits-and-fairness).
package final class AccountShare {
    let name: AccountName
    private(set) var limits = AccountLimits()
    /// The connections that count against the limit, and the number that other nodes were told.
    var connections = (count: 0, announced: 0)
    /// All connections, including those of the HTTP API.
    var sessionCount = 0
    /// The account's part of `client_memory`, in bytes.
    var memory = (held: 0, publishes: 0)
    /// The end of the pause for publishers whose subscribers fill `client_memory`.
    var pauseEnd = Instant.zero
    /// The work of the account's clients in a round of the ``InputScheduler``.
    var work = (round: UInt64(0), used: 0)
    /// The end of the pause for input that has held up the other accounts.
    var overrunEnd = Instant.zero
    /// The bytes that the account has sent to full peer links in one period of congestion.
    var congestion = (period: UInt64(0), bytes: 0)
    /// The clients that wait for the rate limit, next first.
    var throttled = RingBuffer<Session>()
    /// Whether the ``InputScheduler`` has the account in its list of throttled ones.
    var isListed = false
    var throttleCount: UInt64 = 0
    private var messages: TokenBucket?
    private var bytes: TokenBucket?

    init(_ name: AccountName) { self.name = name }

    /// Applies the account's current limits.
    func reload(_ new: AccountLimits) {
        if new.messagesPerSecond != limits.messagesPerSecond {
            messages = new.messagesPerSecond.map(TokenBucket.init)
        }
        if new.bytesPerSecond != limits.bytesPerSecond {
            bytes = new.bytesPerSecond.map(TokenBucket.init)
        }
        limits = new
    }

    /// The time from which the rate limit and the last overrun allow another publish.
    var readyAt: Instant { max(messages?.readyAt ?? .zero, bytes?.readyAt ?? .zero, overrunEnd) }

    /// The messages and bytes that the rate limit allows at once.
    func tokens(at now: Instant) -> (messages: Int, bytes: Int) {
        (messages?.tokens(at: now) ?? .max, bytes?.tokens(at: now) ?? .max)
    }

    /// Counts publishes against the rate limit; `size` is that of their headers and payloads.
    package func didPublish(_ count: Int, size: Int, at now: Instant) {
        messages?.take(count, at: now)
        bytes?.take(size, at: now)
    }
}
