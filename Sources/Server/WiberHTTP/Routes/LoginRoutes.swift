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

    let logins: Logins
    let isEncrypted: Bool
    let nonces = Nonces()

    private struct Credentials: Decodable {
        let user: String?
        let password: String?
        let token: String?
        let nkey: String?
        let jwt: String?
        let nonce: String?
        let sig: String?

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
        router.post("/api/logout") { request, _ in logOut(request) }
    }

    private func status(_ request: Request) -> Response {
        let policy = logins.authenticator.policy
        var json = JSONWriter()
        json.object { json in
            json.field("auth_required", policy.protectsData)
            if policy.protectsData { json.field("nonce", nonces.make()) }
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
            let body = try? await request.body.collect(upTo: AccessPolicy.unauthenticatedBytesMax),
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

    private func openSession(for user: User, _ request: Request) -> Response {
        logins.record("login", user, user.role == nil ? AuditRecord.forbidden : AuditRecord.ok)
        guard let role = user.role else { return .forbidden(user, needs: .reader) }
        let id = logins.sessions.open(for: user)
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

    private func cookie(_ value: String, lifetime: Duration) -> String {
        "\(logins.cookieName)=\(value); Path=/; Max-Age=\(lifetime.components.seconds); HttpOnly;"
            + " SameSite=Strict" + (isEncrypted ? "; Secure" : "")
    }
}
