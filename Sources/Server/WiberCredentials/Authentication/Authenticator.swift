import Crypto
import Foundation
import Synchronization
public import WiberAuth
import WiberBase
public import WiberIdentity

/// Checks credentials for all ports of a node, away from the event loops.
///
/// Hashes are computed on all cores but one, which stays free for connected clients. A password
/// that was accepted before needs no hash, and so does not wait behind them.
public final class Authenticator: Sendable {
    private struct State {
        var policy: AccessPolicy
        var accepted = RememberedLogins()
    }

    /// The keys of the identity providers.
    public let providers: IdentityProviders

    private let state: Mutex<State>
    private let key = SymmetricKey(size: .bits256)
    private let quickQueue = LoginQueue(threadCount: 1)
    private let hashQueue = LoginQueue(
        threadCount: max(1, ProcessInfo.processInfo.activeProcessorCount - 1)
    )
    private let signer: CalloutSigner

    /// Creates an authenticator for the users of `policy`; auth callouts are told about `server`.
    public init(
        _ policy: AccessPolicy,
        server: ServerFacts = ServerFacts(),
        providers: IdentityProviders = IdentityProviders()
    ) {
        state = Mutex(State(policy: policy))
        signer = CalloutSigner(server)
        self.providers = providers
        providers.reload(policy.tokens.providers)
    }

    /// Creates an authenticator for a node without authentication.
    public convenience init() { self.init(AccessPolicy()) }

    /// The policy in force.
    public var policy: AccessPolicy { state.withLock { $0.policy } }

    /// Replaces the stored users, also for the logins that are waiting.
    public func replace(_ users: StoredUsers, isCatchingUp: Bool) {
        state.withLock { state in
            state.policy.stored = users
            state.policy.isCatchingUp = isCatchingUp
        }
    }

    /// Replaces the users of the configuration, also for the logins that are waiting.
    public func reload(_ policy: AccessPolicy) {
        state.withLock { state in
            let old = state.policy
            state.policy = policy
            state.policy.takeStoredUsers(from: old)
            state.accepted.trim(to: policy)
        }
        providers.reload(policy.tokens.providers)
    }

    /// Returns 128 random bits in hexadecimal, for a client to sign; `nil` if no user can sign.
    public func makeNonce(for port: ClientPort = .standard) -> String? {
        let all = policy
        // On the WebSocket port, the path of the request selects the users later.
        let ports = port == .webSocket ? ClientPort.allCases.filter(\.isWebSocket) : [port]
        guard ports.contains(where: { all.on($0).needsNonce }) || all.tokens.isUsed else {
            return nil
        }
        return String(UInt128.random(in: .min ... .max), radix: 16)
    }

    /// Checks a login from the IP address `source`, and calls `completion` on any thread.
    ///
    /// The `no_auth_user` is not considered, because it applies only to the client port. The login
    /// of a stored user ends as busy until the node has caught up.
    public func verify(
        _ login: Login,
        from source: String,
        completion: @escaping @Sendable (Verdict) -> Void
    ) {
        let isWanted: @Sendable () -> Bool = { true }
        checkProviderToken(login, from: source, isWanted: isWanted) { decision in
            switch decision {
            case .verdict(let verdict): completion(verdict)
            case .refused(let reason):
                self.providers.note(refusal: reason)
                completion(.rejected)
            case .callOut, nil:
                let policy = self.policy
                if policy.isCatchingUp, policy.mayBeStored(login) { return completion(.busy) }
                self.checkCredentials(
                    login,
                    from: source,
                    isWanted: isWanted,
                    completion: completion
                )
            }
        }
    }

    /// Checks a login from the IP address `source`.
    public func verify(_ login: Login, from source: String) async -> Verdict {
        await withCheckedContinuation { continuation in
            verify(login, from: source) { continuation.resume(returning: $0) }
        }
    }

    /// Checks the login of a client that an auth callout may have to decide about.
    ///
    /// The login ends as busy without a check if `isWanted` returns `false` when its turn comes.
    public func decide(
        _ login: Login,
        from source: String,
        isWanted: @escaping @Sendable () -> Bool,
        completion: @escaping @Sendable (LoginDecision) -> Void
    ) {
        checkProviderToken(login, from: source, isWanted: isWanted) { decision in
            if let decision { return completion(decision) }
            self.decideWithoutProviders(
                login,
                from: source,
                isWanted: isWanted,
                completion: completion
            )
        }
    }

    /// Decides about the token of an identity provider, and yields `nil` for any other login.
    private func checkProviderToken(
        _ login: Login,
        from source: String,
        isWanted: @escaping @Sendable () -> Bool,
        mayFetch: Bool = true,
        completion: @escaping @Sendable (LoginDecision?) -> Void
    ) {
        guard let secret = login.providerToken(under: policy) else { return completion(nil) }
        let request = LoginQueue.Request(
            login: login,
            source: source,
            isWanted: isWanted,
            completion: { completion(.verdict($0)) }
        )
        let retry: @Sendable () -> Void = {
            self.checkProviderToken(
                login,
                from: source,
                isWanted: isWanted,
                mayFetch: false,
                completion: completion
            )
        }
        quickQueue.submit(request) { _ in
            guard let outcome = self.providers.check(secret, retry: mayFetch ? retry : nil) else {
                return
            }
            let policy = self.policy
            if case .foreign = outcome, policy.tokens.callout == nil {
                self.providers.note(foreign: secret)
            }
            completion(LoginDecision(outcome, on: login.port, policy))
        }
    }

    private func decideWithoutProviders(
        _ login: Login,
        from source: String,
        isWanted: @escaping @Sendable () -> Bool,
        completion: @escaping @Sendable (LoginDecision) -> Void
    ) {
        let policy = policy.on(login.port)
        guard policy.tokens.isUsed else {
            return checkCredentials(login, from: source, isWanted: isWanted) {
                completion(.verdict($0))
            }
        }
        guard let callout = policy.tokens.callout, login.calloutReply == nil else {
            return checkToken(login, from: source, completion: completion)
        }
        // The service's own users are never passed to it, and the others need no password hash.
        let claimed = login.nkey.map { ByteString($0) } ?? login.user
        let isExempt = claimed.map(callout.exemptUsers.contains) == true
        if login.nkey == nil, login.token == nil, let name = login.user,
            policy.user(named: name).map({ callout.exempts($0) }) != true
        {
            return checkToken(login, from: source, completion: completion)
        }
        checkCredentials(login, from: source, isWanted: isWanted) { verdict in
            let isSettled =
                switch verdict {
                case .accepted(let user): callout.exempts(user)
                case .rejected: isExempt || login.isAnonymous && policy.guest != nil
                case .busy: true
                }
            if isSettled {
                completion(.verdict(verdict))
            } else {
                self.checkToken(login, from: source, completion: completion)
            }
        }
    }

    private func checkCredentials(
        _ login: Login,
        from source: String,
        isWanted: @escaping @Sendable () -> Bool,
        completion: @escaping @Sendable (Verdict) -> Void
    ) {
        guard policy.tokens.operatorMode == nil else {
            return checkToken(login, from: source) {
                if case .verdict(let verdict) = $0 {
                    completion(verdict)
                } else {
                    completion(.rejected)
                }
            }
        }
        let request = LoginQueue.Request(
            login: login,
            source: source,
            loginClass: LoginClass(of: login, under: policy),
            isWanted: isWanted,
            completion: completion
        )
        quickQueue.submit(request) { request in
            let check = LoginCheck(login: request.login, policy: self.policy)
            guard check.needsHash else { return self.finish(request) }
            if let user = self.remembered(self.digest(check), check) ?? check.quickUser {
                return request.completion(.accepted(user))
            }
            self.hashQueue.submit(request) { self.finish($0) }
        }
    }

    private func checkToken(
        _ login: Login,
        from source: String,
        completion: @escaping @Sendable (LoginDecision) -> Void
    ) {
        let request = LoginQueue.Request(
            login: login,
            source: source,
            isWanted: { true },
            completion: { completion(.verdict($0)) }
        )
        quickQueue.submit(request) { _ in
            let check = TokenCheck(
                login: login,
                source: source,
                policy: self.policy.on(login.port),
                signer: self.signer,
                time: Int64(Date.now.timeIntervalSince1970)
            )
            completion(check.decision)
        }
    }

    /// Ends the waiting logins as busy, and returns once no check is running.
    public func cancelAll() async {
        providers.reload([])
        await quickQueue.cancelAll()
        await hashQueue.cancelAll()
        // A finished hash may have passed its login on.
        await quickQueue.cancelAll()
    }

    private func finish(_ request: LoginQueue.Request) {
        let port = request.login.port
        let check = LoginCheck(login: request.login, policy: policy)
        let code: RememberedLogins.Digest? = check.needsHash ? digest(check) : nil
        // Another connection may have had the same password accepted during the wait.
        if let code, let user = remembered(code, check) {
            return request.completion(.accepted(user))
        }
        guard let user = check.user else { return request.completion(.rejected) }
        let current: User? = state.withLock { state in
            // A reload may have changed the user during the check.
            guard let user = state.policy.on(port).current(user) else { return nil }
            if let code, user.storedSince != nil {
                let count = state.policy.stored.count
                state.accepted.remember(code, forStored: user, userCount: count)
            } else if let code {
                state.accepted.remember(code, for: user, on: port)
            }
            return user
        }
        request.completion(current.map { .accepted($0) } ?? .rejected)
    }

    private func remembered(_ digest: RememberedLogins.Digest, _ check: LoginCheck) -> User? {
        let configured: User? = state.withLock { $0.accepted.user(for: digest, in: $0.policy) }
        guard configured == nil, let stored = check.stored else { return configured }
        let proof: User.Proof? = state.withLock { $0.accepted.proof(for: digest, of: stored) }
        guard let proof else { return nil }
        var user = stored.user
        user.proof = proof
        return user
    }

    private func digest(_ check: LoginCheck) -> RememberedLogins.Digest {
        HMAC<SHA256>.authenticationCode(for: check.fingerprint, using: key)
    }
}
