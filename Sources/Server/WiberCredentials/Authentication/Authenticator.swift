import Crypto
import Dispatch
import Foundation
import Synchronization
public import WiberAuth
import WiberBase

/// Checks credentials for all ports of a node, away from the event loops.
///
/// One thread computes bcrypt hashes, so wrong passwords can use one core at most. A password that
/// was accepted before needs no hash, and so does not wait behind them.
public final class Authenticator: Sendable {
    /// The number of logins that may wait for each of the two threads.
    static let waitingMax = 1_024
    /// The longest wait for a thread, after which most clients have given up.
    private static let waitMax = Duration.seconds(5)

    private typealias Digest = HashedAuthenticationCode<SHA256>

    private struct State {
        var policy: AccessPolicy
        /// The users by a keyed digest of their last accepted password or token on each port.
        var accepted: [Digest: (user: User, port: ClientPort)] = [:]
    }

    private struct Job {
        let login: Login
        let source: String
        let since = ContinuousClock.now
        let completion: @Sendable (Verdict) -> Void
    }

    /// A thread and the jobs that wait for it.
    private final class Worker: Sendable {
        private let queue = DispatchQueue(label: "wiber.authentication")
        private let jobs = Mutex(FairQueue<Job>(capacity: waitingMax))

        func submit(_ job: Job, perform: @escaping @Sendable (Job) -> Void) {
            if let evicted = jobs.withLock({ $0.append(job, from: job.source) }) {
                return evicted.completion(.busy)
            }
            queue.async {
                guard let next = self.jobs.withLock({ $0.popFirst() }) else { return }
                if next.since + waitMax < .now { next.completion(.busy) } else { perform(next) }
            }
        }

        func cancelAll() async {
            while let job = jobs.withLock({ $0.popFirst() }) { job.completion(.busy) }
            await withCheckedContinuation { continuation in queue.async { continuation.resume() } }
        }
    }

    private let state: Mutex<State>
    private let key = SymmetricKey(size: .bits256)
    private let quickWorker = Worker()
    private let hashWorker = Worker()
    private let signer: CalloutSigner

    /// Creates an authenticator for the users of `policy`; auth callouts are told about `server`.
    public init(_ policy: AccessPolicy, server: ServerFacts = ServerFacts()) {
        state = Mutex(State(policy: policy))
        signer = CalloutSigner(server)
    }

    /// Creates an authenticator for a node without authentication.
    public convenience init() { self.init(AccessPolicy()) }

    /// The policy in force.
    public var policy: AccessPolicy { state.withLock { $0.policy } }

    /// Replaces the users, also for the logins that are waiting.
    public func reload(_ policy: AccessPolicy) {
        state.withLock {
            let accepted = $0.accepted.compactMapValues { user, port in
                policy.on(port).current(user).map { (user: $0, port: port) }
            }
            $0 = State(policy: policy, accepted: accepted)
        }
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
    /// The `no_auth_user` is not considered, because it applies only to the client port.
    public func verify(
        _ login: Login,
        from source: String,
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
        quickWorker.submit(Job(login: login, source: source, completion: completion)) { job in
            let check = LoginCheck(login: job.login, policy: self.policy)
            guard check.needsHash, self.remembered(check) == nil else { return self.finish(job) }
            self.hashWorker.submit(job) { self.finish($0) }
        }
    }

    /// Checks a login from the IP address `source`.
    public func verify(_ login: Login, from source: String) async -> Verdict {
        await withCheckedContinuation { continuation in
            verify(login, from: source) { continuation.resume(returning: $0) }
        }
    }

    /// Checks the login of a client that an auth callout may have to decide about.
    public func decide(
        _ login: Login,
        from source: String,
        completion: @escaping @Sendable (LoginDecision) -> Void
    ) {
        let policy = policy.on(login.port)
        guard policy.tokens.isUsed else {
            return verify(login, from: source) { completion(.verdict($0)) }
        }
        guard let callout = policy.tokens.callout, login.calloutReply == nil else {
            return checkToken(login, from: source, completion: completion)
        }
        // The service's own users are never passed to it, and the others need no password hash.
        let claimed = login.nkey.map { ByteString($0) } ?? login.user
        let isExempt = claimed.map(callout.exemptUsers.contains) == true
        if login.nkey == nil, login.token == nil, let name = login.user,
            policy[name].map(callout.exempts) != true
        {
            return checkToken(login, from: source, completion: completion)
        }
        verify(login, from: source) { verdict in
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

    private func checkToken(
        _ login: Login,
        from source: String,
        completion: @escaping @Sendable (LoginDecision) -> Void
    ) {
        quickWorker.submit(Job(login: login, source: source) { completion(.verdict($0)) }) { _ in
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
        await quickWorker.cancelAll()
        await hashWorker.cancelAll()
        // A finished hash may have passed its login on.
        await quickWorker.cancelAll()
    }

    private func finish(_ job: Job) {
        let check = LoginCheck(login: job.login, policy: policy)
        if let user = remembered(check) { return job.completion(.accepted(user)) }
        guard let user = check.user else { return job.completion(.rejected) }
        let digest = check.needsHash ? digest(check) : nil
        let current: User? = state.withLock { state in
            // A reload may have changed the user during the check.
            guard let user = state.policy.on(job.login.port).current(user) else { return nil }
            if let digest {
                state.accepted = state.accepted.filter {
                    $0.value.user.name != user.name || $0.value.port != job.login.port
                }
                state.accepted[digest] = (user, job.login.port)
            }
            return user
        }
        job.completion(current.map { .accepted($0) } ?? .rejected)
    }

    private func remembered(_ check: LoginCheck) -> User? {
        guard check.needsHash else { return nil }
        let digest = digest(check)
        return state.withLock { $0.accepted[digest]?.user }
    }

    private func digest(_ check: LoginCheck) -> Digest {
        HMAC<SHA256>.authenticationCode(for: check.fingerprint, using: key)
    }
}
