import NIOCore
public import WiberBase
import WiberMeta
import WiberNode
public import WiberShardContext

/// Passes operator commands to the shard.
extension ShardHost {
    /// Submits a command to the shard and waits for its outcome, which is a refusal at shutdown.
    public func administer(
        _ command: AdminCommand,
        in account: AccountName
    ) async throws -> AdminOutcome {
        let promise = loop.makePromise(of: AdminOutcome.self)
        loop.execute {
            guard !self.isEnding else {
                return promise.succeed(.refused("The node is shutting down. Try another node."))
            }
            let token = self.nextCommand
            self.nextCommand += 1
            self.commands[token] = promise
            self.handle(.admin(token, command, in: account))
        }
        return try await promise.futureResult.get()
    }

    /// Proposes an account's JWT for the meta log, and calls `completion` on the event loop.
    func store(_ record: AccountRecord, completion: @escaping @Sendable (AdminOutcome) -> Void) {
        loop.execute {
            guard !self.isEnding else { return }
            let (token, promise) = (self.nextCommand, self.loop.makePromise(of: AdminOutcome.self))
            promise.futureResult.whenSuccess(completion)
            self.nextCommand += 1
            self.commands[token] = promise
            self.handle(.tokens(.store(token, record)))
        }
    }

    func commandDone(_ token: UInt64, _ outcome: AdminOutcome) {
        commands.removeValue(forKey: token)?.succeed(outcome)
    }

    /// Fails the commands in progress, which the stopped shard will never answer.
    func abandonCommands() {
        for (_, promise) in commands {
            promise.succeed(
                .late(
                    "The node shut down before the command finished. Check the result on another node."
                )
            )
        }
        commands = [:]
    }
}
