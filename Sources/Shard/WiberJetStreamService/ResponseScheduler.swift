import WiberBase
import WiberShardContext

/// Lets clients take turns at the responses that are much larger than their requests.
///
/// A request of 40 bytes can ask for 2 MiB of JSON. Such a response is written at once if the turn
/// has budget left, and otherwise later. It then shows a later state, which a read may do. Clients
/// are told apart by the prefix of their inbox, because a forwarded request has no connection.
final class ResponseScheduler {
    /// Writes a response, or refuses the request if it gets `false`.
    typealias Action = (_ isAdmitted: Bool) -> Void

    private struct Waiting {
        let action: Action
        let byteCount: Int
        let deadline: Instant
    }

    private final class Client {
        let key: [UInt8]
        let account: AccountName
        var actions = RingBuffer<Waiting>()
        var byteCount = 0

        init(key: [UInt8], in account: AccountName) {
            self.key = key
            self.account = account
        }
    }

    /// The memory that all waiting requests may use, in bytes; one client may use half.
    private static let waitingBytesMax = 32 << 20
    /// The size of the written but unsent responses at which no more are written, in bytes.
    private static let unsentBytesMax = 16 << 20
    /// The time after which a client has given up.
    private static let waitMax = Instant.Span.seconds(10)

    private let shard: ShardContext
    private var clients: [[UInt8]: Client] = [:]
    /// The clients with waiting actions, next first.
    private let order = FairQueue<Client>()
    private var budget: SharedBudget
    private var unsentBytes = 0
    /// Whether an action is running, so that its next step need not wait again.
    private var isRunning = false

    init(_ shard: ShardContext) {
        self.shard = shard
        budget = SharedBudget(limit: Self.waitingBytesMax, shard.tenancy)
    }

    /// Whether ``resume()`` has work, so that the next turn should start at once.
    var hasWork: Bool { !order.isEmpty && unsentBytes < Self.unsentBytesMax }

    /// Runs `action` now or in a later turn; `bytes` is the memory that it keeps besides the request.
    func submit(_ request: APIRequest, keeping bytes: Int = 0, _ action: @escaping Action) {
        guard !isRunning else { return action(true) }
        let reply = request.reply ?? []
        let inbox = reply.prefix(reply.lastIndex(of: UInt8(ascii: ".")) ?? reply.count)
        let key = request.account.utf8 + [UInt8(ascii: " ")] + Array(inbox)
        shard.work.perform(.responses) {
            guard clients[key] != nil || !mayRun else { return run(action) }
            let client = clients[key] ?? Client(key: key, in: request.account)
            let size = min(request.byteCount + bytes, Self.waitingBytesMax / 2)
            guard budget.admits(size, in: client.account),
                client.byteCount + size <= Self.waitingBytesMax / 2
            else { return action(false) }
            if client.actions.isEmpty {
                clients[key] = client
                order.append(client, for: client.account)
            }
            client.actions.append(
                Waiting(action: action, byteCount: size, deadline: shard.now + Self.waitMax)
            )
            client.byteCount += size
            budget.charge(size, to: client.account)
        }
    }

    /// Runs waiting actions, one of each client in turn, as far as the budget allows.
    func resume() {
        guard hasWork else { return }
        shard.work.perform(.responses) {
            while mayRun, let client = order.popFirst(), let waiting = client.actions.popFirst() {
                client.byteCount -= waiting.byteCount
                budget.charge(-waiting.byteCount, to: client.account)
                if client.actions.isEmpty {
                    clients[client.key] = nil
                } else {
                    order.append(client, for: client.account)
                }
                if shard.now < waiting.deadline {
                    run(waiting.action)
                } else {
                    waiting.action(false)
                }
            }
        }
    }

    /// Counts a response that waits for a commit, or one that has been sent if `bytes` is negative.
    func chargeUnsent(_ bytes: Int) { unsentBytes += bytes }

    var queueLimits: [QueueLimit] {
        [QueueLimit("bytes of waiting list requests", budget.used, limit: Self.waitingBytesMax)]
    }

    private var mayRun: Bool { !shard.work.isExhausted && unsentBytes < Self.unsentBytesMax }

    private func run(_ action: Action) {
        isRunning = true
        action(true)
        isRunning = false
    }
}
