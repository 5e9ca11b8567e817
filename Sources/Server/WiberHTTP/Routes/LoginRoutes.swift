import Foundation
import HTTPTypes
import Hummingbird
import NIOCore
import WiberAuth
import WiberBase
import WiberCredentials
import WiberJSON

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

    private struct Credentials: Decodable {
        let user: String?
        let password: String?
        let token: String?
        let nkey: String?
        let jwt: String?
        let nonce: String?
        let sig: String?
        let link: String?

        var login: Login {
            var login = Login()
            login.user = user.map { ByteString($0) }
            (login.nkey, login.signature) = (nkey, sig)
            login.password = password.map { Secret($0) }
            login.token = token.map { Secret($0) }
            login.jwt = jwt.map { Secret($0) }
            login.nonce = nonce.map { signaturePrefix + $0 }
            return login
        }
    }

    func add(to router: Router<BasicRequestContext>) {
        router.get("/api/login") { request, _ in status(request) }
        router.post("/api/login") { request, _ in await logIn(request) }
        router.post("/api/login/link") { request, _ in makeLink(request) }
        SignInRoutes(sessions: self).add(to: router)
        router.post("/api/logout") { request, _ in logOut(request) }
    }

    private func status(_ request: Request) -> Response {
        let policy = logins.authenticator.policy
        var json = JSONWriter()
        json.object { json in
            json.field("auth_required", policy.protectsData)
            if policy.protectsData { json.field("nonce", nonces.make()) }
            SignInRoutes.describe(policy.tokens.providers, into: &json)
            guard let user = Caller.current.user, let role = user.role else { return }
            json.field("user", user.name)
            json.field("role", role.name)
            json.field("account", user.account.description)
            json.field("oversees_cluster", Caller.current.overseesCluster)
            let id = logins.session(of: request)
            json.field(
                "has_session",
                id.flatMap { logins.sessions.user(of: $0, in: policy) } != nil
            )
        }
        return .json(json.bytes)
    }

    private func logIn(_ request: Request) async -> Response {
        guard logins.authenticator.policy.protectsData else {
            return .error(.badRequest, "This node has no users. Send requests without a login.")
        }
        // The error never quotes the body, which may contain a password anywhere.
        guard request.headers[.contentType]?.hasPrefix("application/json") == true,
            let body = try? await request.body.collect(
                upTo: logins.authenticator.policy.greetingBytesMax
            ),
            let given = try? JSONDecoder().decode(
                Credentials.self,
                from: Data(body.readableBytesView)
            )
        else {
            return .error(
                .badRequest,
                "Send Content-Type: application/json and an object of at most 4 KiB with user and"
                    + " password, with token, or with nkey or jwt, nonce and sig."
            )
        }
        if let link = given.link { return redeem(link, request) }
        switch await logins.verify(given.login) {
        case .busy: return .tooManyLogins
        case .rejected:
            return .unauthorized(request, "The credentials are wrong. Check them and try again.")
        case .accepted(let user):
            guard given.nkey == nil && given.sig == nil || nonces.redeem(given.nonce ?? "") else {
                logins.record("login", user, AuditRecord.unauthorized)
                let text = "The nonce is used or expired. Get a new one with GET /api/login."
                return .unauthorized(request, text)
            }
            return openSession(for: user, request)
        }
    }

    private func makeLink(_ request: Request) -> Response {
        guard let user = Caller.current.user else {
            return .error(.badRequest, "This node has no users. Open the console without a link.")
        }
        // Otherwise a stolen session could renew itself for ever.
        guard logins.session(of: request).map(logins.sessions.isFromLink) != true else {
            return .error(
                .forbidden,
                "A session from a link cannot make another. Use your credentials."
            )
        }
        var json = JSONWriter()
        json.object { json in
            json.field("link", links.open(for: user))
            json.field("expires_in", Self.linkSeconds)
        }
        return .json(json.bytes)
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
        var json = JSONWriter()
        json.object { json in
            // The console has the cookie, and its scripts never see the ID.
            if !request.isFromConsole { json.field("session", id) }
            json.field("user", user.name)
            json.field("role", role.name)
        }
        var response = Response.json(json.bytes)
        response.headers[.setCookie] = cookie(id, lifetime: Sessions.lifetime)
        return response
    }

    private func logOut(_ request: Request) -> Response {
        if let id = logins.session(of: request) { logins.sessions.close(id) }
        if let user = Caller.current.user { logins.record("logout", user, AuditRecord.ok) }
        var response = Response.json(Array(#"{"status":"done"}"#.utf8))
        response.headers[.setCookie] = cookie("", lifetime: .zero)
        return response
    }

    /// The field that gives the browser its session.
    func cookie(_ value: String, lifetime: Duration) -> String {
        "\(logins.cookieName)=\(value); Path=/; Max-Age=\(lifetime.components.seconds); HttpOnly;"
            + " SameSite=Strict" + (isEncrypted ? "; Secure" : "")
    }
}
