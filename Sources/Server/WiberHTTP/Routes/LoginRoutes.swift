import HTTPTypes
import Hummingbird
import NIOCore
import WiberAuth
import WiberBase
import WiberCredentials
import WiberManagementAPI

/// The routes that begin and end a session.
struct LoginRoutes: Sendable {
    /// Precedes the nonce in the signed text, so that the signature is useless on the client port.
    private static let signaturePrefix = "wiber-http:"

    private static let linkSeconds: UInt64 = 120

    let logins: Logins
    let isEncrypted: Bool
    let nonces = Nonces()
    /// The links that `wiber console` has printed, each of which opens one session.
    let links = Sessions(lifetime: .seconds(Self.linkSeconds))

    func add(to router: APIRouter) {
        router.on(API.access.status) { status($0.request) }
        router.respond(to: API.access.login) { try await logIn($0) }
        router.on(API.access.link) { try makeLink($0.request) }
        SignInRoutes(sessions: self).add(to: router)
        router.respond(to: API.access.logout) { logOut($0.request) }
    }

    private func status(_ request: Request) -> LoginStatus {
        let policy = logins.authenticator.policy
        var status = LoginStatus(authRequired: policy.protectsData)
        if policy.protectsData { status.nonce = nonces.make() }
        status.providers = SignInRoutes.offered(among: policy.tokens.providers)
        guard let user = Caller.current.user, let role = user.role else { return status }
        status.user = user.name.text
        status.role = OneOf(wrappedValue: role.name)
        status.account = user.account.description
        status.overseesCluster = Caller.current.overseesCluster
        let id = logins.session(of: request)
        status.hasSession = id.flatMap { logins.sessions.user(of: $0, in: policy) } != nil
        return status
    }

    private static func login(from given: LoginRequest) -> Login {
        var login = Login()
        login.user = given.user.map { ByteString($0) }
        login.nkey = given.nkey
        login.signature = given.sig
        login.password = given.password.map { Secret($0) }
        login.token = given.token.map { Secret($0) }
        login.jwt = given.jwt.map { Secret($0) }
        login.nonce = given.nonce.map { signaturePrefix + $0 }
        return login
    }

    private func logIn(_ call: APICall<LoginRequest>) async throws(APIFailure) -> Response {
        let request = call.request
        guard logins.authenticator.policy.protectsData else {
            throw APIFailure(.badState, "This node has no users. Send requests without a login.")
        }
        // The error never quotes the body, which may contain a password anywhere.
        guard let body = try? await call.bytes(upTo: logins.authenticator.policy.greetingBytesMax),
            let given = try? LoginRequest(json: body)
        else {
            throw APIFailure(
                .badArguments,
                "Send Content-Type: application/json and an object of at most 4 KiB with user and"
                    + " password, with token, or with nkey or jwt, nonce and sig."
            )
        }
        if let link = given.link { return redeem(link, request) }
        switch await logins.verify(Self.login(from: given)) {
        case .busy: return logins.busy
        case .rejected:
            return .unauthorized(request, "The credentials are wrong. Check them and try again.")
        case .accepted(let user):
            let isSigned = given.nkey != nil || given.sig != nil
            guard !isSigned || nonces.redeem(given.nonce ?? "", in: user.account) else {
                logins.record("login", user, AuditRecord.unauthorized)
                let text = "The nonce is used or expired. Get a new one with GET /api/login."
                return .unauthorized(request, text)
            }
            return openSession(for: user, request)
        }
    }

    private func makeLink(_ request: Request) throws(APIFailure) -> LoginLink {
        guard let user = Caller.current.user else {
            throw APIFailure(.badState, "This node has no users. Open the console without a link.")
        }
        // Otherwise a stolen session could renew itself for ever.
        guard logins.session(of: request).map(logins.sessions.isFromLink) != true else {
            throw APIFailure(
                .forbidden,
                "A session from a link cannot make another. Use your credentials."
            )
        }
        return LoginLink(link: links.open(for: user), expiresIn: Self.linkSeconds)
    }

    private func redeem(_ link: String, _ request: Request) -> Response {
        guard let user = links.user(of: link, in: logins.authenticator.policy), links.close(link)
        else {
            logins.record("login", nil, AuditRecord.unauthorized)
            let text = "The link is used or has expired. Run `wiber console` for a new one."
            return .unauthorized(request, text)
        }
        return openSession(for: user, request, isFromLink: true)
    }

    private func openSession(
        for user: User,
        _ request: Request,
        isFromLink: Bool = false
    ) -> Response {
        logins.record("login", user, user.role == nil ? AuditRecord.forbidden : AuditRecord.ok)
        guard let role = user.role else { return .forbidden(user, needs: .reader) }
        let id = logins.sessions.open(for: user, isFromLink: isFromLink)
        // The console has the cookie, and its scripts never see the ID.
        let session = LoginSession(
            session: request.isFromConsole ? nil : id,
            user: user.name.text,
            role: role.name
        )
        var response = Response.json(session.json)
        response.headers[.setCookie] = cookie(id, lifetime: Sessions.lifetime)
        return response
    }

    private func logOut(_ request: Request) -> Response {
        if let id = logins.session(of: request) { logins.sessions.close(id) }
        if let user = Caller.current.user { logins.record("logout", user, AuditRecord.ok) }
        var response = Response.json(Done().json)
        response.headers[.setCookie] = cookie("", lifetime: .zero)
        return response
    }

    /// The field that gives the browser its session.
    func cookie(_ value: String, lifetime: Duration) -> String {
        "\(logins.cookieName)=\(value); Path=/; Max-Age=\(lifetime.components.seconds); HttpOnly;"
            + " SameSite=Strict" + (isEncrypted ? "; Secure" : "")
    }
}
