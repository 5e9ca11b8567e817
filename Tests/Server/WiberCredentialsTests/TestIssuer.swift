import Crypto
import Foundation
import WiberAuth
import WiberBase
import WiberMeta
import WiberNATSProtocol

@testable import WiberCredentials

/// A key that issues JWTs, whose claims are given as JSON fields.
struct TestIssuer {
    /// The time of the tests, which is midnight in UTC.
    static let now: Int64 = 1_728_000_000

    let key: String
    private let secret = Curve25519.Signing.PrivateKey()

    init(_ kind: NKeyText) { key = kind.encode(Array(secret.publicKey.rawRepresentation)) }

    var name: AccountName { AccountName(key) ?? .global }

    func issue(
        _ type: String,
        for subject: String,
        _ nats: String = "",
        top: String = "",
        at time: Int64 = now - 100
    ) throws -> String {
        let body = [#""type":"\#(type)","version":2"#, nats].filter { !$0.isEmpty }.joined(
            separator: ","
        )
        let claims = [
            #""iss":"\#(key)","sub":"\#(subject)","iat":\#(time),"nats":{\#(body)}"#, top,
        ]
        let json = "{" + claims.filter { !$0.isEmpty }.joined(separator: ",") + "}"
        return try SignedToken.sign(Array(json.utf8), with: secret)
    }

    func account(
        _ account: TestIssuer,
        _ nats: String = "",
        top: String = "",
        at time: Int64 = now - 100
    ) throws -> String {
        let limits = #""limits":{"imports":-1,"exports":-1}"# + (nats.isEmpty ? "" : "," + nats)
        return try issue(
            "account",
            for: account.key,
            nats.contains(#""limits""#) ? nats : limits,
            top: top,
            at: time
        )
    }

    func sign(_ text: String) throws -> String {
        Base64URL.encode(Array(try secret.signature(for: Array(text.utf8))))
    }
}

/// An operator with a full resolver, and a user's key.
struct TestOperator {
    let root = TestIssuer(.operatorKey)
    let system = TestIssuer(.accountKey)
    let team = TestIssuer(.accountKey)
    let user = TestIssuer(.publicKey)
    let signer = CalloutSigner(ServerFacts())
    var resolver: AccountResolver

    init(_ claims: String = "", _ adjust: (inout OperatorSettings) -> Void = { _ in }) throws {
        var settings = OperatorSettings()
        settings.operators = [try root.issue("operator", for: root.key, claims)]
        (settings.systemAccount, settings.fullResolver) = (
            system.name, OperatorSettings.FullResolver()
        )
        adjust(&settings)
        var policy = AccessPolicy(users: [])
        policy.tokens.operatorMode = settings
        guard let made = try AccountResolver(policy, hasMetaLog: false) else {
            throw TokenProblem("no resolver")
        }
        resolver = made
    }

    var policy: AccessPolicy { resolver.policy(at: TestIssuer.now).policy }

    mutating func push(_ jwt: String) throws {
        _ = resolver.apply(try resolver.record(ofPushed: Array(jwt.utf8), at: TestIssuer.now))
    }

    func decide(_ jwt: String, _ adjust: (inout Login) -> Void = { _ in }) throws -> LoginDecision {
        var login = Login()
        (login.jwt, login.nonce, login.signature) = (Secret(jwt), "n", try user.sign("n"))
        login.client = ClientFacts()
        adjust(&login)
        return TokenCheck(
            login: login,
            source: "::ffff:10.1.2.3",
            policy: policy,
            signer: signer,
            time: TestIssuer.now
        ).decision
    }

    /// The user for a JWT with these claims, which ``team`` or `issuer` has signed.
    func logIn(_ nats: String = "", top: String = "", by issuer: TestIssuer? = nil) throws -> User?
    {
        try decide((issuer ?? team).issue("user", for: user.key, nats, top: top)).user
    }
}

extension LoginDecision {
    var user: User? { if case .verdict(.accepted(let user)) = self { user } else { nil } }
    var callout: Callout? { if case .callOut(let callout) = self { callout } else { nil } }
}
