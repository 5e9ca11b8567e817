import WiberBase
import WiberJetStream
import WiberShardContext

/// Runs the admin commands of API requests, a few at a time.
///
/// Clients send many requests at once. Without this queue they would be refused, and would leave
/// no capacity for an operator's commands.
final class CommandThrottle {
    /// The end of a command.
    enum Outcome {
        case done
        /// The leader refused the command, with this text.
        case refused(String)
        /// The command could not be sent or timed out, so it may or may not take effect.
        case failed(APIError)
    }

    private struct Command {
        let account: AccountName
        let deadline: Instant
        let start: (_ token: UInt64) -> Void
        let completion: (Outcome) -> Void
    }

    private static let runningMax = 32
    private static let waitingMax = 4_096
    /// The time after which a client has given up, so that its command should no longer start.
    private static let waitMax = Instant.Span.seconds(10)

    private let shard: ShardContext
    private let waiting = FairQueue<Command>()
    /// The number of waiting commands.
    private var budget: SharedBudget
    private var runningCount = 0
    /// Whether ``startWaiting()`` is on the stack, which a command that ends at once reenters.
    private var isStarting = false

    init(_ lower: JetStreamDependencies) {
        shard = lower.shard
        budget = SharedBudget(limit: Self.waitingMax, shard.tenancy)
    }

    /// Calls `start` with the token of an admin command, and `completion` once that has ended.
    func submit(
        for account: AccountName,
        start: @escaping (_ token: UInt64) -> Void,
        completion: @escaping (Outcome) -> Void
    ) {
        guard budget.admits(1, in: account) else { return completion(.failed(.tooManyRequests)) }
        budget.charge(1, to: account)
        waiting.append(
            Command(
                account: account,
                deadline: shard.now + Self.waitMax,
                start: start,
                completion: completion
            ),
            for: account
        )
        startWaiting()
    }

    var queueLimits: [QueueLimit] {
        [QueueLimit("stream commands", waiting.count, limit: Self.waitingMax)]
    }

    private func startWaiting() {
        guard !isStarting else { return }
        isStarting = true
        defer { isStarting = false }
        while runningCount < Self.runningMax, let command = waiting.popFirst() {
            budget.charge(-1, to: command.account)
            guard shard.now < command.deadline else {
                command.completion(.failed(.unavailable))
                continue
            }
            runningCount += 1
            command.start(shard.commandToken { [unowned self] in finish(command, $0) })
        }
    }

    private func finish(_ command: Command, _ outcome: AdminOutcome) {
        runningCount -= 1
        switch outcome {
        case .done: command.completion(.done)
        case .refused(let text), .missing(let text), .forbidden(let text):
            command.completion(.refused(text))
        case .busy: command.completion(.failed(.tooManyRequests))
        case .late, .block, .elsewhere, .message: command.completion(.failed(.unavailable))
        }
        startWaiting()
    }
}
