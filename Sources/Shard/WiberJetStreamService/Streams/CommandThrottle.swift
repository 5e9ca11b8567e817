import WiberBase
import WiberCluster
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
        let warn: (String) -> Void
    }

    private static let runningMax = 32
    private static let waitingMax = 4_096
    /// The time after which a client has given up, so that its command should no longer start.
    private static let waitMax = Instant.Span.seconds(10)

    private let shard: ShardContext
    private let commands: CommandRouter
    private let waiting = FairQueue<Command>()
    /// The number of waiting commands.
    private var budget: SharedBudget
    /// The tokens of the commands that have started and still take a place.
    private var running: [UInt64] = []
    /// Whether ``startWaiting()`` is on the stack, which a command that ends at once reenters.
    private var isStarting = false

    init(_ lower: JetStreamDependencies) {
        shard = lower.shard
        commands = lower.cluster.commands
        budget = SharedBudget(limit: Self.waitingMax, shard.tenancy)
    }

    /// Calls `start` with the token of an admin command, and `completion` once that has ended.
    ///
    /// If the command succeeds with a warning, `warn` is called first.
    func submit(
        for account: AccountName,
        start: @escaping (_ token: UInt64) -> Void,
        completion: @escaping (Outcome) -> Void,
        warn: @escaping (String) -> Void = { _ in }
    ) {
        guard budget.admits(1, in: account) else { return completion(.failed(.tooManyRequests)) }
        budget.charge(1, to: account)
        waiting.append(
            Command(
                account: account,
                deadline: shard.now + Self.waitMax,
                start: start,
                completion: completion,
                warn: warn
            ),
            for: account
        )
        startWaiting()
    }

    /// Gives the places of long purges to the waiting commands.
    func sweep() {
        running.removeAll(where: commands.isLasting)
        startWaiting()
    }

    var queueLimits: [QueueLimit] {
        [QueueLimit("stream commands", waiting.count, limit: Self.waitingMax)]
    }

    private func startWaiting() {
        guard !isStarting else { return }
        isStarting = true
        defer { isStarting = false }
        while running.count < Self.runningMax, let command = waiting.popFirst() {
            budget.charge(-1, to: command.account)
            guard shard.now < command.deadline else {
                command.completion(.failed(.unavailable))
                continue
            }
            var token: UInt64 = 0
            token = shard.commandToken { [unowned self] outcome in
                running.removeAll { $0 == token }
                finish(command, outcome)
            }
            running.append(token)
            command.start(token)
        }
    }

    private func finish(_ command: Command, _ outcome: AdminOutcome) {
        switch outcome {
        case .done: command.completion(.done)
        case .doneWithWarning(let text):
            command.warn(text)
            command.completion(.done)
        case .failed(.overloaded, _): command.completion(.failed(.tooManyRequests))
        case .failed(_, let text) where !outcome.isLate: command.completion(.refused(text))
        case .failed(.unknown, _): command.completion(.failed(.outcomeUnknown))
        case .failed, .block, .elsewhere, .message, .unconfirmed:
            command.completion(.failed(.unavailable))
        }
        startWaiting()
    }
}
