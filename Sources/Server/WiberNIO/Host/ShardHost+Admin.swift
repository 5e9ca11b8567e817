import NIOCore
public import WiberBase
import WiberMeta
import WiberNode
public import WiberShardContext

/// The commands that wait for the shard's answer.
struct PendingCommands {
    fileprivate var promises: [UInt64: EventLoopPromise<AdminOutcome>] = [:]
    private var lastToken: UInt64 = 0

    /// Adds a command, and returns its token.
    fileprivate mutating func add(_ promise: EventLoopPromise<AdminOutcome>) -> UInt64 {
        lastToken += 1
        promises[lastToken] = promise
        return lastToken
    }
}

/// Passes operator commands to the shard.
extension ShardHost {
    /// Submits a command to the shard and waits for its outcome, which is a refusal at shutdown.
    public func administer(
        _ command: AdminCommand,
        in account: AccountName
    ) async throws -> AdminOutcome {
        try await outcome { .admin($0, command, in: account) }
    }

    /// Lets the shard send requests to a JetStream domain, and waits for the responses.
    public func relay(_ request: DomainRequest) async throws -> AdminOutcome {
        try await outcome { .domainRequest($0, request) }
    }

    /// Passes an event with a new token to the shard, and waits for the outcome with that token.
    private func outcome(
        of event: @escaping @Sendable (UInt64) -> ShardEvent
    ) async throws -> AdminOutcome {
        let promise = loop.makePromise(of: AdminOutcome.self)
        loop.execute {
            guard !self.isEnding else {
                return promise.succeed(.refused("The node is shutting down. Try another node."))
            }
            self.handle(event(self.commands.add(promise)))
        }
        return try await promise.futureResult.get()
    }

    /// Proposes an account's JWT for the meta log, and calls `completion` on the event loop.
    func store(_ record: AccountRecord, completion: @escaping @Sendable (AdminOutcome) -> Void) {
        loop.execute {
            guard !self.isEnding else { return }
            let promise = self.loop.makePromise(of: AdminOutcome.self)
            promise.futureResult.whenSuccess(completion)
            self.handle(.tokens(.store(self.commands.add(promise), record)))
        }
    }

    func commandDone(_ token: UInt64, _ outcome: AdminOutcome) {
        commands.promises.removeValue(forKey: token)?.succeed(outcome)
    }

    /// Fails the commands in progress, which the stopped shard will never answer.
    func abandonCommands() {
        for (_, promise) in commands.promises {
            promise.succeed(
                .late(
                    "The node shut down before the command finished. Check the result on another node."
                )
            )
        }
        commands.promises = [:]
    }
}
