import Foundation
import WiberAuth
import WiberBase
import WiberNATSProtocol

/// The keys that may sign accounts, from the configuration and the JWTs of its operators.
struct OperatorTrust: Sendable {
    private struct Claims: Decodable {
        let signingKeys: [String]?
        let systemAccount: String?
        let strictSigningKeyUsage: Bool?
    }

    private(set) var keys: Set<String> = []
    /// `nil` if neither the configuration nor an operator names a system account.
    private(set) var systemAccount: AccountName?

    /// Reads and verifies the JWTs, which blocks.
    init(_ settings: OperatorSettings) throws(TokenProblem) {
        keys = Set(settings.trustedKeys)
        var named: [AccountName] = []
        for (number, source) in zip(1..., settings.operators) {
            let text = try Self.token(in: source)
            do {
                let jwt = try SignedToken(text.utf8, kind: "operator", signedBy: .operatorKey)
                let claims = try jwt.body(Claims.self)
                if claims?.strictSigningKeyUsage != true { keys.insert(jwt.claims.sub) }
                keys.formUnion(claims?.signingKeys ?? [])
                if let system = claims?.systemAccount.flatMap({ AccountName($0) }) {
                    named.append(system)
                }
            } catch {
                throw TokenProblem("Operator \(number) is invalid: \(error). Export its JWT again.")
            }
        }
        systemAccount = settings.systemAccount ?? named.first
        guard named.isEmpty || named.contains(where: { $0 == systemAccount }) else {
            throw TokenProblem(
                "`system_account` differs from the one in the operator's JWT. Remove it."
            )
        }
        guard systemAccount != nil || settings.fullResolver == nil else {
            throw TokenProblem("The full resolver needs a system account. Set `system_account`.")
        }
        if let sentinel = settings.defaultSentinel { try Self.check(sentinel: sentinel) }
    }

    /// A signing key's scope can also make a JWT a bearer token.
    private static func check(sentinel: Secret) throws(TokenProblem) {
        let jwt = try? SignedToken(sentinel.revealed.utf8, kind: "user", signedBy: .accountKey)
        guard let jwt, let token = try? UserToken(jwt),
            token.rights.conditions.isBearer || token.isBare
        else {
            throw TokenProblem("`default_sentinel` must be the JWT of a user with a bearer token.")
        }
    }

    /// Returns the JWT itself, or finds it in the file with this path.
    private static func token(in source: String) throws(TokenProblem) -> String {
        guard !source.hasPrefix("eyJ") else { return source }
        guard let token = TokenFile.read(source) else {
            throw TokenProblem(
                "Cannot read an operator's JWT from \(source). Check the path in `operator`."
            )
        }
        return token
    }
}

/// A file with one JWT, which may stand between lines of comments.
enum TokenFile {
    /// Returns `nil` if the file cannot be read, or has no JWT.
    static func read(_ path: String) -> String? {
        guard let file = FileHandle(forReadingAtPath: path) else { return nil }
        defer { try? file.close() }
        let bytes = (try? file.read(upToCount: 2 * OperatorSettings.tokenBytesMax)) ?? Data()
        return Array(bytes).split { $0 <= 0x20 }.first { $0.starts(with: "eyJ".utf8) }
            .map { String(decoding: $0, as: UTF8.self) }
    }
}
