import WiberAuth
import WiberBase
import WiberClientProtocols
import WiberShardContext
import WiberTransport

/// Holds back the input of new connections until they have authenticated.
///
/// The protocol frontends see no byte of a connection before that, so a new command cannot forget
/// the check.
final class Gatekeeper {
    /// Passes on the input of a connection that has authenticated, and whether it has ended.
    var admit: (Session, [UInt8], _ hasEnded: Bool) -> Void = { _, _, _ in }
    /// Releases the state of a connection that is being closed.
    var expel: (ConnectionID, CloseReason) -> Void = { _, _ in }

    private let shard: ShardContext
    private let sessions: SessionTable
    private let clients: ClientTable
    private let quotas: ClientQuotas
    private let callouts: CalloutRelay

    /// The total input that all connections may have pipelined behind their credentials, in bytes.
    private static let pipelinedBytesMax = 8 << 20
    /// The longest CONNECT packet of MQTT, whose credentials follow a will of up to 64 KiB.
    private static let mqttGreetingBytesMax = 128 << 10
    /// The least time for the first HTTP request, because browsers connect before they have one.
    private static let requestTimeMin = Instant.Span.seconds(10)

    private final class Candidate {
        let session: Session
        let nonce: String?
        var deadline: Instant
        var certificateNames: [CertificateName] = []
        var cookies = Login()
        var input: [UInt8] = []
        /// Set while the host checks the credentials.
        var greeting: Greeting?
        var hasInputEnded = false
        /// Whether the path of a WebSocket has yet to select the protocol.
        var awaitsPath = false
        /// How current the accounts were when the host was asked.
        var freshness = TokenAuthority.Freshness.current
        /// Whether the host has to be asked again once the accounts are more current.
        var awaitsAccounts = false
        /// Whether the stored users may have been outdated when the host was asked.
        var wasCatchingUp = false
        /// Whether the host has to be asked again once the stored users are current.
        var awaitsUsers = false

        /// The credentials of the greeting, completed from the cookies.
        var login: Login? {
            var login = greeting?.login
            login?.complete(with: cookies)
            return login
        }

        /// The input of a signed request counts among the ``UnverifiedBodies`` instead.
        var pipelinedBytes: Int {
            greeting?.signed == nil ? max(0, input.count - AccessPolicy.unauthenticatedBytesMax) : 0
        }

        init(_ session: Session, nonce: String?, deadline: Instant) {
            self.session = session
            self.nonce = nonce
            self.deadline = deadline
        }
    }

    private enum Failure: String {
        case missing = "the node requires credentials. Send AUTH <user> <password> first"
        case unknownCertificate = "no user has a name of the client certificate. Add such a user"
        case wrong = "the credentials are wrong. Check them, and connect again"
        case noLeaf = "the user may not connect as a leaf node"
        case tooLong = "too much input before authentication. Wait for the reply to the credentials"
        case late = "no credentials arrived within auth_timeout. Send them sooner, or raise it"
        case busy = "too many logins are waiting. Try again in a moment"
        case unverified =
            "the identity provider is unreachable, or too many logins are waiting. Try again later"
        case syncing =
            "the node has not confirmed its account JWTs yet. Try again, or use another node"
        case catchingUp =
            "the node has not confirmed its stored users yet. Try again, or use another node"
        case unanswered = "the auth callout did not reply. Check that its service is running"
    }

    private var candidates: [ConnectionID: Candidate] = [:]
    private var pipelinedBytes = 0
    private var nextSweep = Instant.zero

    init(
        _ lower: FrontendDependencies,
        _ sessions: SessionTable,
        _ quotas: ClientQuotas,
        _ callouts: CalloutRelay
    ) {
        shard = lower.shard
        clients = lower.transport.clients
        self.sessions = sessions
        self.quotas = quotas
        self.callouts = callouts
        callouts.finish = { [unowned self] in calloutFinished($0, $1) }
    }

    /// Whether no connection waits to be admitted.
    var isEmpty: Bool { candidates.isEmpty }

    /// Whether a connection has yet to authenticate.
    func holds(_ connection: ConnectionID) -> Bool {
        !candidates.isEmpty && candidates[connection] != nil
    }

    func open(_ session: Session, nonce: String?) {
        session.identity = ClientIdentity()
        let deadline = endOfHandshakes(on: session.port) + timeout(of: session)
        let candidate = Candidate(session, nonce: nonce, deadline: deadline)
        candidate.awaitsPath = session.port == .webSocket
        candidates[session.connection] = candidate
        if !candidate.awaitsPath { welcome(candidate) }
    }

    /// Greets a connection whose port is known, and admits it if the port needs no credentials.
    private func welcome(_ candidate: Candidate) {
        let session = candidate.session
        session.adapter = sessions.adapters.only(on: session.port)
        session.out += sessions.adapters[session]?.welcome(session, nonce: candidate.nonce) ?? []
        clients.touch(session.connection)
        guard !sessions.policy(of: session).isEnabled else { return }
        closed(session.connection)
        admit(session, [], false)
    }

    /// The time that a connection has to send its credentials.
    private func timeout(of session: Session) -> Instant.Span {
        let timeout = sessions.policy(of: session).timeout
        return session.port == .application ? max(timeout, Self.requestTimeMin) : timeout
    }

    /// The latest time at which a new connection becomes able to send credentials.
    private func endOfHandshakes(on port: ClientPort) -> Instant {
        if port == .webSocket, let settings = shard.configuration.webSocket {
            return shard.now + settings.handshakeTimeout
        }
        let tls = shard.configuration.tls
        if port == .application { return shard.now + tls.timeout }
        let own = port == .mqtt ? tls.mqtt : port == .leaf ? tls.leaf : tls.clients
        let end = own == nil ? shard.now : shard.now + tls.timeout
        if case .firstOrAfter(let delay) = port == .leaf ? tls.leafHandshake : tls.handshake {
            return end + delay
        }
        return end
    }

    func identified(_ connection: ConnectionID, _ identity: ConnectionIdentity) {
        switch identity {
        case .client(let version, let names):
            sessions[connection]?.identity?.tlsVersion = version
            if sessions[connection]?.port == .application {
                sessions[connection]?.identity?.certificateNames = names
            }
            guard let candidate = candidates[connection] else { return }
            candidate.certificateNames = names
            guard !candidate.awaitsPath else { return }
            candidate.deadline = shard.now + timeout(of: candidate.session)
        case .webSocket(let cookies, let port):
            guard let candidate = candidates[connection], candidate.awaitsPath else { return }
            (candidate.cookies, candidate.session.port, candidate.awaitsPath) = (
                cookies, port, false
            )
            candidate.deadline = shard.now + sessions.policy(of: candidate.session).timeout
            welcome(candidate)
        case .inProcess(let user):
            guard let candidate = candidates[connection] else { return }
            guard let user, sessions.policy.current(user) != nil else {
                return reject(candidate, .wrong)
            }
            accept(candidate, as: user, .inProcess)
        case .node: break
        }
    }

    func receive(_ bytes: UnsafeRawBufferPointer, on connection: ConnectionID) {
        guard let candidate = candidates[connection] else { return }
        pipelinedBytes -= candidate.pipelinedBytes
        candidate.input.append(contentsOf: bytes)
        pipelinedBytes += candidate.pipelinedBytes
        if candidate.greeting?.signed != nil { return checkSignature(candidate) }
        let isOverLimit = pipelinedBytes > Self.pipelinedBytesMax
        // The head of an HTTP request may show that its body has another budget.
        let mayBeSigned = candidate.greeting == nil && candidate.session.port == .application
        guard !isOverLimit || mayBeSigned else { return reject(candidate, .tooLong) }
        guard candidate.greeting == nil else { return }
        let policy = sessions.policy(of: candidate.session)
        let isMQTT = candidate.session.port.isMQTT
        // The reader of an HTTP request refuses a head that is too long by itself.
        let hasOwnLimit = isMQTT || candidate.session.port == .application
        let limit = hasOwnLimit ? Self.mqttGreetingBytesMax : policy.greetingBytesMax
        // A long line is searched only once it is complete.
        guard
            isMQTT || isOverLimit || candidate.pipelinedBytes == 0 || candidate.input.count >= limit
                || bytes.contains(UInt8(ascii: "\n"))
        else { return }
        let adapter = sessions.adapters.detect(candidate.session, in: candidate.input)
        let start = candidate.input.prefix(limit)
        guard let greeting = start.withUnsafeBytes({ adapter?.greeting(in: $0, policy) }) else {
            if isOverLimit || candidate.input.count >= limit { reject(candidate, .tooLong) }
            return
        }
        guard !greeting.isPublic else { return close(candidate, CloseNotice(.clientClosed)) }
        pipelinedBytes -= candidate.pipelinedBytes
        candidate.greeting = greeting
        pipelinedBytes += candidate.pipelinedBytes
        candidate.session.forwardedIP = shard.configuration.app?.trustedProxies
            .client(behind: candidate.session.peerAddress, forwardedFor: greeting.forwardedFor)
        guard greeting.signed == nil else { return checkSignature(candidate) }
        guard !isOverLimit else { return reject(candidate, .tooLong) }
        // Reads that are under way still arrive, and count as pipelined.
        shard.emit(.setReading(connection, false))
        guard let login = candidate.login else { return reject(candidate, .wrong) }
        let mayHaveToken = policy.tokens.isUsed && policy.guest == nil
        guard !login.isAnonymous || !candidate.certificateNames.isEmpty || mayHaveToken else {
            return authenticated(connection, .rejected)
        }
        check(candidate)
    }

    /// Checks as much of a signed request as has arrived, which needs no help from the host.
    private func checkSignature(_ candidate: Candidate) {
        guard let signed = candidate.greeting?.signed else { return }
        let session = candidate.session
        let wasWaiting = candidate.awaitsUsers
        candidate.freshness = sessions.policy.tokens.freshness
        switch signed.check(candidate.input, sessions.policy(of: session)) {
        case .verified(let user): return accept(candidate, as: user, .signature)
        case .refused(let user, let reason):
            sessions.accessLog.authenticationFailed(session, user: user, reason: reason)
            return close(candidate, CloseNotice(.authentication))
        case .awaitsUsers: candidate.awaitsUsers = true
        case .incomplete(let reply):
            guard !candidate.hasInputEnded else {
                return close(candidate, CloseNotice(.clientClosed))
            }
            candidate.awaitsUsers = false
            if !reply.isEmpty { shard.emit(.write(session.connection, reply)) }
        }
        if candidate.awaitsUsers != wasWaiting {
            shard.emit(.setReading(session.connection, wasWaiting))
        }
        let bytes = candidate.input.count + signed.heldBytes
        sessions.unverified.hold(bytes, for: session.connection) { [unowned self] in
            close(candidate, $0)
        }
    }

    /// Asks the host about a connection's credentials.
    private func check(_ candidate: Candidate, calloutReply: Callout? = nil) {
        guard var login = candidate.login else { return checkSignature(candidate) }
        let connection = candidate.session.connection
        candidate.freshness = sessions.policy.tokens.freshness
        candidate.wasCatchingUp = sessions.policy.isCatchingUp
        (candidate.awaitsAccounts, candidate.awaitsUsers) = (false, false)
        (login.client, login.calloutReply) = (candidate.greeting?.facts, calloutReply)
        login.client?.id = connection.rawValue
        login.client?.tlsVersion = candidate.session.identity?.tlsVersion
        (login.nonce, login.certificateNames) = (candidate.nonce, candidate.certificateNames)
        login.port = candidate.session.port
        login.forwardedIP = candidate.session.forwardedIP
        shard.emit(.authenticate(connection, login))
    }

    /// Passes a login on to an auth callout, which has `auth_timeout` to reply.
    func callOut(_ connection: ConnectionID, _ callout: Callout) {
        guard let candidate = candidates[connection] else { return }
        let deadline = shard.now + sessions.policy(of: candidate.session).timeout
        callouts.send(callout, for: connection, until: deadline)
    }

    func refuse(_ connection: ConnectionID, _ reason: String) {
        guard let candidate = candidates[connection] else { return }
        let policy = sessions.policy(of: candidate.session)
        // The callout may have been asked about a stored user of an account that does not need it.
        if candidate.wasCatchingUp, policy.tokens.callout?.allowedAccounts.isEmpty == false,
            let login = candidate.login, policy.mayBeStored(login)
        {
            candidate.awaitsUsers = true
        } else {
            reject(candidate, .wrong, detail: reason)
        }
    }

    private func calloutFinished(
        _ connection: ConnectionID,
        _ result: Result<Callout, CalloutRelay.Failure>
    ) {
        guard let candidate = candidates[connection] else { return }
        switch result {
        case .success(let reply): check(candidate, calloutReply: reply)
        case .failure(.unanswered): reject(candidate, .unanswered)
        case .failure(.busy): reject(candidate, .busy)
        }
    }

    func authenticated(_ connection: ConnectionID, _ verdict: Verdict) {
        guard let candidate = candidates[connection], let sent = candidate.greeting?.login,
            let login = candidate.login
        else { return }
        let policy = sessions.policy(of: candidate.session)
        let dependsOnStoredUsers: Bool =
            switch verdict {
            case .accepted(let user): policy.dependsOnStoredUsers(user)
            case .rejected: policy.mayBeStored(login)
            case .busy: false
            }
        if dependsOnStoredUsers, candidate.wasCatchingUp || policy.isCatchingUp {
            candidate.awaitsUsers = true
        } else if case .accepted(let checked) = verdict, let user = policy.current(checked) {
            accept(candidate, as: user, .login(sent))
        } else if verdict == .busy, candidate.freshness != .current {
            candidate.awaitsAccounts = true
        } else if verdict == .busy {
            reject(candidate, policy.tokens.providers.isEmpty ? .busy : .unverified)
        } else if case .accepted = verdict, policy.tokens.hasIssuers {
            reject(candidate, .wrong)
        } else if login.isAnonymous, let user = policy.guest {
            accept(candidate, as: user, .anonymous)
        } else if login.isAnonymous, !candidate.certificateNames.isEmpty {
            reject(candidate, .unknownCertificate)
        } else {
            reject(candidate, login.isAnonymous ? .missing : .wrong)
        }
    }

    func inputEnded(_ connection: ConnectionID) {
        guard let candidate = candidates[connection] else { return }
        candidate.hasInputEnded = true
        // A port probe connects and closes, which is no failure.
        guard candidate.greeting == nil else { return checkSignature(candidate) }
        close(candidate, CloseNotice(.clientClosed))
    }

    func closed(_ connection: ConnectionID) {
        callouts.cancel(connection)
        sessions.unverified.release(connection)
        pipelinedBytes -= candidates.removeValue(forKey: connection)?.pipelinedBytes ?? 0
    }

    /// Ends the wait of the connections that have not sent credentials in time.
    func sweep() {
        guard !candidates.isEmpty, nextSweep <= shard.now else { return }
        nextSweep = shard.now + .milliseconds(50)
        callouts.sweep()
        retryEarlyLogins()
        let now = shard.now
        let open = ClientPort.allCases.filter { !sessions.policy.on($0).isEnabled }
        let due = candidates.filter {
            !$1.awaitsPath
                && (open.contains($1.session.port) || $1.greeting == nil && $1.deadline <= now)
        }
        // Close in batches, so that the end of a flood does not stall other clients.
        for (_, candidate) in due.sorted(by: { $0.key.rawValue < $1.key.rawValue }).prefix(512) {
            let policy = sessions.policy(of: candidate.session)
            // These protocols start with credentials, which a guest's session would ignore.
            let mustGreet = candidate.session.port.isMQTT || candidate.session.port.isLeaf
            if policy.isEnabled, candidate.session.port == .application {
                // An unused connection of a browser or a proxy is no failure.
                close(candidate, CloseNotice(.stale))
            } else if policy.isEnabled, policy.guest == nil || mustGreet {
                reject(candidate, .late)
            } else {
                accept(candidate, as: policy.guest, .anonymous)
            }
        }
    }

    /// Repeats the logins that came before the node knew its accounts or users, or ends their wait.
    private func retryEarlyLogins() {
        let waiting = candidates.filter { $0.value.awaitsAccounts || $0.value.awaitsUsers }
        for (connection, candidate) in waiting.sorted(by: { $0.key.rawValue < $1.key.rawValue })
        where holds(connection) {
            let hasUsers = candidate.awaitsUsers && !sessions.policy.isCatchingUp
            if hasUsers || candidate.freshness != sessions.policy.tokens.freshness {
                check(candidate)
            } else if candidate.deadline <= shard.now {
                reject(candidate, candidate.awaitsUsers ? .catchingUp : .syncing)
            }
        }
    }

    private func accept(_ candidate: Candidate, as user: User?, _ origin: ClientIdentity.Origin) {
        guard user?.mayConnect(to: candidate.session.port) != false else {
            return reject(candidate, .noLeaf, detail: ServerPower.leaf.requirement)
        }
        let connection = candidate.session.connection
        closed(connection)
        candidate.session.identity?.origin = origin
        candidate.session.identity?.clientID = candidate.greeting?.clientID
        sessions.assign(user, to: candidate.session)
        if candidate.greeting != nil { shard.emit(.setReading(connection, true)) }
        guard quotas.admit(candidate.session) else {
            return close(candidate, ClientQuotas.connectionsNotice)
        }
        if let user, let length = candidate.greeting?.commandLength, length > 0 {
            candidate.session.adapter = sessions.adapters.text
            candidate.input.removeFirst(length)
            sessions.reply(connection, Array("OK authenticated as \(user.name)\r\n".utf8))
        }
        admit(candidate.session, candidate.input, candidate.hasInputEnded)
    }

    private func reject(_ candidate: Candidate, _ failure: Failure, detail: String? = nil) {
        let session = candidate.session
        let policy = sessions.policy(of: session)
        let user: ByteString? = candidate.login?.user.flatMap {
            policy[$0]?.name ?? policy.stored[$0]?.name
        }
        let reason = detail ?? String(failure.rawValue.prefix { $0 != "." })
        sessions.accessLog.authenticationFailed(session, user: user, reason: reason)
        // NATS clients retry after a timeout, and give up after a violation.
        let timeouts: [Failure] = [.late, .busy, .unverified, .syncing, .catchingUp, .unanswered]
        let isTimeout = timeouts.contains(failure)
        var title = isTimeout ? "Authentication Timeout" : "Authorization Violation"
        // A leaf node gets only the title, and its credentials were right.
        if failure == .noLeaf { title += ": \(reason)" }
        let code: ErrorCode = isTimeout && failure != .late ? .overloaded : .unauthorized
        // The host must read on to notice when the client closes its side.
        if candidate.greeting != nil { shard.emit(.setReading(session.connection, true)) }
        let cause: CloseReason = isTimeout ? .authenticationTimeout : .authentication
        close(candidate, CloseNotice(cause, title: title, code, "\(title): \(failure.rawValue)."))
    }

    private func close(_ candidate: Candidate, _ notice: CloseNotice) {
        let (session, reason) = (candidate.session, notice.reason)
        let adapter = sessions.adapters.detect(session, in: candidate.input)
        let signed = candidate.greeting?.signed
        session.out +=
            signed?.refusal(notice) ?? adapter?.refusal(notice, after: candidate.input) ?? []
        if signed != nil, candidate.awaitsUsers {
            shard.emit(.setReading(session.connection, true))
        }
        if !session.out.isEmpty { shard.emit(.write(session.connection, session.out)) }
        shard.emit(.close(session.connection, reason: reason.rawValue))
        expel(session.connection, reason)
    }
}
