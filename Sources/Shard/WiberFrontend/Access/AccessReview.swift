import WiberAuth
import WiberBase
import WiberClientProtocols
import WiberShardContext

/// Applies changed users to the connections that are open.
final class AccessReview {
    /// Releases the state of a connection that is being closed.
    var expel: (ConnectionID, CloseReason) -> Void = { _, _ in }

    private let shard: ShardContext
    private let sessions: SessionTable
    private let router: NATSRouter
    private let gate: Gatekeeper

    init(_ lower: FrontendDependencies, _ router: NATSRouter, _ gate: Gatekeeper) {
        shard = lower.shard
        sessions = router.sessions
        self.router = router
        self.gate = gate
    }

    /// Disconnects the clients whose credentials no longer hold, and restricts the others.
    func reload(_ new: AccessPolicy) {
        let old = sessions.policy
        sessions.policy = new
        sessions.policy.takeStoredUsers(from: old)
        for name in sessions.storedUsers.names { storedUserChanged(name, since: old) }
        for connection in sessions.connections where !gate.holds(connection) {
            guard let session = sessions[connection], let identity = session.identity else {
                continue
            }
            guard identity.user?.storedSince == nil else { continue }
            let policy = new.on(session.port)
            // A leaf without a user has the account of its port.
            if session.port.isLeaf, identity.user == nil, !policy.isEnabled { continue }
            if let token = identity.user?.token {
                if !policy.treats(token, as: old) { review(token, of: session, policy, old) }
                continue
            }
            let user: User? =
                switch identity.origin {
                case .anonymous: policy.guest
                case .login, .signature: identity.user.flatMap(policy.current)
                case .inProcess:
                    identity.user.flatMap { old[$0.name] == policy[$0.name] ? $0 : nil }
                }
            if user == nil, policy.isEnabled { revoke(session) } else { update(session, to: user) }
        }
    }

    /// Disconnects or restricts the clients of one stored user, if it differs from that in `old`.
    ///
    /// A new stored user also takes its name from the clients that have it through a token.
    func storedUserChanged(_ name: ByteString, since old: AccessPolicy) {
        for connection in sessions.tokenUsers[name] {
            guard let session = sessions[connection], let user = session.identity?.user else {
                continue
            }
            if sessions.policy(of: session).current(user) == nil { revoke(session, .nameTaken) }
        }
        // A fleet can share one user, whose rules must not be parsed for each connection.
        var forms: [(before: User, now: User?)] = []
        for connection in sessions.storedUsers[name] {
            guard let session = sessions[connection], let user = session.identity?.user else {
                continue
            }
            let policy = sessions.policy(of: session)
            guard let stored = policy.storedUser(named: name) else {
                if Mutant.removedUserStaysConnected.isOn { continue }
                revoke(session)
                continue
            }
            let isEdited = stored.revision != old.stored[name]?.revision
            guard isEdited || !policy.rootKeys.verifies(user.proof) else { continue }
            guard session.identity?.origin != .inProcess else {
                // The HTTP API may have widened the permissions, so it must start again.
                if policy.current(user) != old.current(user) { revoke(session) }
                continue
            }
            if !forms.contains(where: { $0.before == user }) {
                forms.append((before: user, now: policy.current(user)))
            }
            if let now = forms.first(where: { $0.before == user })?.now {
                update(session, to: now)
            } else {
                revoke(session)
            }
        }
    }

    /// Disconnects the clients of all stored users, so that they try another node.
    func disconnectStoredUsers() {
        let text = "This node cannot confirm its stored users. Use another node."
        // A title would become an error, after which some NATS clients do not reconnect.
        let notice = CloseNotice(.authenticationTimeout, title: nil, .overloaded, text)
        for name in sessions.storedUsers.names {
            for connection in sessions.storedUsers[name] {
                if let session = sessions[connection] { close(session, notice) }
            }
        }
    }

    private func update(_ session: Session, to user: User?) {
        guard user?.mayConnect(to: session.port) != false else { return revoke(session) }
        // A connection cannot take its subscriptions to another account.
        if user?.account ?? .global == session.account {
            restrict(session, to: user)
        } else if user != nil, let client = router.hub.clients[session.connection] {
            // Without an error, the client reconnects and gets the user's new account.
            router.close(client, .authentication)
        } else {
            revoke(session)
        }
    }

    /// Disconnects the clients whose JWT has expired.
    func sweep() {
        guard sessions.policy.tokens.hasIssuers else { return }
        let time = Int64(shard.time.wall.rawValue / 1_000_000_000)
        let expired = sessions.values.filter {
            $0.identity?.user?.token?.isExpired(at: time) == true
        }
        for session in expired.sorted(by: { $0.connection.rawValue < $1.connection.rawValue }) {
            revoke(session, .expired)
        }
    }

    private func review(
        _ token: UserToken,
        of session: Session,
        _ policy: AccessPolicy,
        _ old: AccessPolicy
    ) {
        do {
            let user = try policy.user(for: token)
            // The HTTP API may have widened the permissions, so it must start again.
            guard session.identity?.origin == .inProcess else { return restrict(session, to: user) }
            if user != (try? old.user(for: token)) { revoke(session) }
        } catch {
            revoke(session, error)
        }
    }

    private func restrict(_ session: Session, to user: User?) {
        guard user != session.identity?.user else { return }
        let old = session.permit?.permissions
        sessions.assign(user, to: session)
        guard session.permit?.permissions != old else { return }
        sessions.adapters[session]?.permissionsChanged(session)
    }

    private func revoke(_ session: Session, _ refusal: TokenRefusal? = nil) {
        guard router.hub.clients[session.connection]?.isClosing != true else { return }
        let reason = refusal?.rawValue ?? "the credentials are no longer valid"
        let (title, cause): (String, CloseReason) =
            switch refusal {
            case .expired: ("User Authentication Expired", .expired)
            case .account: ("Account Authentication Expired", .expired)
            case .revoked: ("User Authentication Revoked", .revoked)
            case .issuer, .scope, .rule, .bearer, .conditions, .callout, .audience, .claims, .name,
                .email, .nameTaken, nil:
                ("Authorization Violation", .authentication)
            }
        sessions.accessLog.authenticationFailed(
            session,
            user: session.identity?.user?.name,
            reason: reason
        )
        let text = "\(title): \(reason). Log in again."
        close(session, CloseNotice(cause, title: title, .unauthorized, text))
    }

    func close(_ session: Session, _ notice: CloseNotice) {
        sessions.adapters[session]?.close(session, notice)
        // The router already ignores a client of its own that is closing.
        guard router.hub.clients[session.connection] == nil else { return }
        expel(session.connection, .authentication)
    }
}
