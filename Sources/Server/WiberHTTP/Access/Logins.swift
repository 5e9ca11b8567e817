import Foundation
import HTTPTypes
import Hummingbird
import WiberAuth
import WiberBase
import WiberCredentials

/// Finds the user of a request, and records failed attempts in the audit log.
struct Logins: Sendable {
    let authenticator: Authenticator
    /// Browsers share cookies between the ports of a host, so each node has a name of its own.
    let cookieName: String
    let audit: @Sendable (AuditRecord) -> Void
    let sessions = Sessions()

    /// Tries the `Authorization` header, or else the cookie and then the client certificate.
    func identify(_ request: Request) async -> Verdict {
        if let id = session(of: request), let user = sessions.user(of: id, in: authenticator.policy)
        {
            return .accepted(user)
        }
        var login = Login()
        if let token = request.credentials("bearer") {
            login.token = Secret(token)
        } else if request.headers[.authorization] != nil {
            guard let pair = request.credentials("basic").flatMap({ Data(base64Encoded: $0) }),
                let colon = pair.firstIndex(of: UInt8(ascii: ":"))
            else { return .rejected }
            login.user = ByteString(bytes: pair[..<colon])
            login.password = Secret(ByteString(bytes: pair[colon...].dropFirst()))
        } else {
            login.certificateNames = HTTPConnection.current?.certificateNames ?? []
            guard !login.certificateNames.isEmpty else { return .rejected }
        }
        return await verify(login)
    }

    func verify(_ login: Login) async -> Verdict {
        let source = HTTPConnection.current?.client.host ?? ""
        let verdict = await authenticator.verify(login, from: source)
        // A certificate that names no user may only be there to satisfy `verify`.
        if verdict == .rejected, !login.isAnonymous || login.jwt != nil {
            record(
                "login",
                login.user.flatMap { authenticator.policy.user(named: $0) },
                AuditRecord.unauthorized
            )
        }
        return verdict
    }

    /// The response to a login that could not be checked.
    var busy: Response {
        guard authenticator.policy.isCatchingUp else {
            return .failure(.overloaded, "Too many logins are in progress. Try again in a moment.")
        }
        return .failure(
            .overloaded,
            "This node has not confirmed its stored users with the meta leader. Try again, use"
                + " another node, or log in as a user of the configuration file."
        )
    }

    /// The text of the request that may be a session ID.
    func session(of request: Request) -> String? {
        guard request.headers[.authorization] == nil else { return request.credentials("bearer") }
        return cookie(cookieName, of: request)
    }

    func cookie(_ name: String, of request: Request) -> String? {
        let cookies = request.headers[.cookie]?.split { $0 == ";" || $0 == " " }
        return cookies?.first { $0.hasPrefix(name + "=") }.map {
            String($0.dropFirst(name.count + 1))
        }
    }

    /// `account` is the one in which the action applies, if it may differ from the user's.
    func record(
        _ action: String,
        target: String = "",
        in account: AccountName? = nil,
        _ user: User?,
        _ outcome: String
    ) {
        audit(
            AuditRecord(
                user: user?.name,
                role: user?.role?.name,
                userAccount: user?.account ?? .global,
                account: account,
                address: HTTPConnection.current?.client.description ?? "",
                action: action,
                target: target,
                outcome: outcome
            )
        )
    }
}

extension Request {
    /// The value of the `Authorization` header if it has this scheme, given in lower case.
    func credentials(_ scheme: String) -> String? {
        let words = headers[.authorization]?.split(separator: " ", maxSplits: 1) ?? []
        return words.count == 2 && words[0].lowercased() == scheme ? String(words[1]) : nil
    }

    var isFromConsole: Bool { HTTPField.Name("X-Wiber-Console").flatMap { headers[$0] } != nil }
}

extension Response {
    static func unauthorized(_ request: Request, _ text: String) -> Response {
        var response = failure(.unauthorized, text)
        // A Basic challenge would open the browser's own dialog over the login page.
        let scheme = request.isFromConsole ? "Bearer" : "Basic"
        response.headers[.wwwAuthenticate] = scheme + #" realm="Wiber""#
        return response
    }

    static func forbidden(_ user: User, needs role: Role) -> Response {
        let has = user.role.map { "the role \($0.name)" } ?? "no role"
        let place = user.storedSince == nil ? "in the configuration" : "with `wiber user edit`"
        return failure(
            .forbidden,
            "User \(user.name) has \(has), but this request needs the role \(role.name). Log in as"
                + " another user, or set the user's `role` \(place)."
        )
    }
}
