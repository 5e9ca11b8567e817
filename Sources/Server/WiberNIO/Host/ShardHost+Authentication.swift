import NIOCore
public import WiberAuth
import WiberCredentials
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

    func authenticate(_ connection: ConnectionID, _ login: Login) {
        let source = connections[connection]?.channel?.remoteAddress?.ipAddress ?? ""
        authenticator.verify(login, from: source) { verdict in
            self.loop.execute {
                if case .accepted = verdict { self.connections[connection]?.gate?.release() }
                self.handle(.authenticated(connection, verdict))
            }
        }
    }
}
