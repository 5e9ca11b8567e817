import NIOCore
public import WiberAuth
package import WiberCredentials
import WiberShardContext

/// Connects the shard to the authenticator.
extension ShardHost {
    /// Replaces the users, also for the connections that are open.
    public func reload(_ policy: AccessPolicy) {
        tls.update(for: policy)
        loop.execute {
            self.authenticator.reload(policy)
            self.handle(.accessReloaded(policy))
        }
    }

    /// Resolves the accounts of operator mode with `resolver`, which must precede the start.
    package func use(_ resolver: AccountResolver, isMesh: Bool) {
        self.resolver = ResolverService(resolver, isMesh: isMesh, host: self)
    }

    /// Applies a reloaded file in operator mode, and returns whether its settings have changed.
    ///
    /// - Throws: If the file's JWTs are invalid, or the change needs a restart.
    package func reloadOperatorMode(_ policy: AccessPolicy) throws -> Bool {
        guard let resolver else { throw TokenProblem("Entering operator mode needs a restart.") }
        return try resolver.reload(policy)
    }

    /// Passes an event to the shard, from any thread.
    func post(_ event: ShardEvent) { loop.execute { self.handle(event) } }

    func authenticate(_ connection: ConnectionID, _ login: Login) {
        let (client, handler) = (io?.clients[connection], sockets.connections[connection])
        let channel: (any Channel)? = client?.channel ?? handler?.channel
        let source = login.forwardedIP ?? channel?.remoteAddress?.ipAddress ?? ""
        // A client that has only closed its own side still gets its replies.
        let isWanted: @Sendable () -> Bool = { [weak channel] in channel?.isActive == true }
        var login = login
        if authenticator.policy.tokens.isUsed {
            login.client?.certificate = client?.certificate ?? handler?.gate?.certificateText
        }
        let check: @Sendable () -> Void = { [login] in
            self.authenticator.decide(login, from: source, isWanted: isWanted) { decision in
                self.loop.execute { self.finishLogin(connection, decision) }
            }
        }
        if let resolver { resolver.whenCurrent(check) } else { check() }
    }

    private func finishLogin(_ connection: ConnectionID, _ decision: LoginDecision) {
        switch decision {
        case .verdict(let verdict):
            if case .accepted = verdict {
                io?.didLogIn(connection)
                sockets.connections[connection]?.gate?.release()
            }
            handle(.authenticated(connection, verdict))
        case .refused(let reason): handle(.tokens(.refused(connection, reason: reason)))
        case .callOut(let callout): handle(.tokens(.callOut(connection, callout)))
        }
    }
}
