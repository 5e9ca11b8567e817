import WiberAuth
import WiberBase
import WiberNATSProtocol
import WiberSubject

/// An account's JWT that is well formed and signed by an operator key, which may not be trusted.
struct AccountToken: Sendable {
    private struct Activation: Decodable {
        let subject: String
        let kind: String?
        let type: String?
    }

    let text: ByteString
    let jwt: SignedToken
    /// The account, whose imports are not activated.
    private(set) var account: Account
    private(set) var issuer = AccountIssuer()
    /// The activation of each import, which is bound to this importer, subject and kind.
    private var activations: [SignedToken?] = []
    /// The revoked activations of each export.
    private var exportRevocations: [Revocations] = []

    var name: AccountName { account.name }

    init(_ text: ByteString) throws(TokenProblem) {
        self.text = text
        jwt = try SignedToken(text.utf8, kind: "account", signedBy: .operatorKey)
        guard NKeyText.accountKey.decode(jwt.claims.sub) != nil,
            let name = AccountName(jwt.claims.sub)
        else {
            throw TokenProblem("the JWT's subject is not an account's public key")
        }
        account = Account(name)
        let claims = try jwt.body(AccountClaims.self) ?? AccountClaims()
        try claims.checkSizes()
        let limits = claims.limits ?? AccountClaims.Limits()
        (account.limits, account.jetStream) = (limits.clientLimits, limits.jetStream)
        account.mappings = try claims.subjectMappings()
        for export in claims.exports ?? [] {
            account.exports.append(try export.export())
            exportRevocations.append(Revocations(claims: export.revocations))
        }
        for claim in claims.imports ?? [] {
            let rule = try claim.rule()
            account.imports.append(rule)
            activations.append(try Self.activation(claim.token ?? "", of: rule, by: name))
        }
        try check(limits)
        try readUsers(claims)
    }

    /// The account at a time, with the imports activated that their `exporter` still permits.
    func account(at time: Int64, exporter: (AccountName) -> AccountToken?) -> Account {
        var account = account
        guard jwt.isValid(at: time) else {
            (account.imports, account.exports) = ([], [])
            return account
        }
        for case (let index, let activation?) in activations.enumerated()
        where activation.isValid(at: time) {
            let rule = account.imports[index]
            account.imports[index].isActivated =
                exporter(rule.account)?.honors(activation, for: rule) == true
        }
        return account
    }

    /// The next time at which the JWT or one of its activations begins or ends.
    func nextChange(after time: Int64) -> Int64? {
        ([jwt] + activations).compactMap { $0?.nextChange(after: time) }.min()
    }

    /// Whether this account has signed an activation, and has not revoked it.
    ///
    /// A signing key with a scope may issue only users.
    private func honors(_ activation: SignedToken, for rule: Import) -> Bool {
        let signer = activation.claims.iss
        return (signer == name.description || issuer.signingKeys.contains(ByteString(signer)))
            && !zip(account.exports, exportRevocations).contains { export, revocations in
                export.kind == rule.kind && Self.covers(export.subject, rule.subject)
                    && revocations.covers(activation.claims.sub, issuedAt: activation.issuedAt)
            }
    }

    /// Refuses an activation that was issued for another importer, exporter, kind or subject.
    private static func activation(
        _ text: String,
        of rule: Import,
        by importer: AccountName
    ) throws(TokenProblem) -> SignedToken? {
        guard !text.isEmpty else { return nil }
        let jwt = try SignedToken(text.utf8, kind: "activation", signedBy: .accountKey)
        guard let claims = try jwt.body(Activation.self), jwt.claims.sub == importer.description,
            jwt.issuerAccount ?? jwt.claims.iss == rule.account.description,
            (jwt.isVersion1 ? claims.type : claims.kind) == rule.kind.rawValue,
            covers(ByteString(claims.subject), rule.subject)
        else {
            throw TokenProblem(
                "the activation token of the import '\(rule.subject)' was issued for another import"
            )
        }
        return jwt
    }

    private static func covers(_ wide: ByteString, _ narrow: ByteString) -> Bool {
        Array(wide.utf8).withUnsafeBytes { wide in
            Array(narrow.utf8).withUnsafeBytes { Subject.isValid(wide) && Subject.covers(wide, $0) }
        }
    }

    private func check(_ limits: AccountClaims.Limits) throws(TokenProblem) {
        let (imports, exports) = (limits.imports ?? 0, limits.exports ?? 0)
        guard imports < 0 || account.imports.count <= imports,
            exports < 0 || account.exports.count <= exports
        else {
            throw TokenProblem("the account has more imports or exports than its limits allow")
        }
        let areLiteral = account.exports.allSatisfy {
            Array($0.subject.utf8).withUnsafeBytes { Subject.isLiteral($0) }
        }
        guard exports < 0 || limits.wildcards == true || areLiteral else {
            throw TokenProblem("the account's limits do not allow exports with wildcards")
        }
    }

    private mutating func readUsers(_ claims: AccountClaims) throws(TokenProblem) {
        (issuer.name, issuer.tags) = (jwt.claims.name ?? "", jwt.tags)
        issuer.revocations = Revocations(claims: claims.revocations)
        issuer.allowsBearer = claims.limits?.disallowBearer != true
        for key in claims.signingKeys ?? [] {
            if let template = key.template {
                issuer.scopes[ByteString(key.key)] = try template.rights()
            } else {
                issuer.signingKeys.insert(ByteString(key.key))
            }
        }
        guard
            let permissions = try (claims.defaultPermissions ?? RightsClaims()).rights().permissions
        else {
            throw TokenProblem("a deny rule of the default permissions is invalid")
        }
        issuer.defaultPermissions = permissions
        guard let service = claims.authorization, let users = service.authUsers, !users.isEmpty
        else { return }
        var callout = CalloutSettings(issuer: name.description, account: name)
        callout.exemptUsers = Set(users.map { ByteString($0) })
        callout.allowedAccounts = Set((service.allowedAccounts ?? []).map { ByteString($0) })
        if let key = service.xkey, !key.isEmpty {
            guard NKeyText.curveKey.decode(key) != nil else {
                throw TokenProblem("the account's xkey is not a public curve key")
            }
            callout.encryptionKey = key
        }
        issuer.callout = callout
    }
}

extension Revocations {
    fileprivate init(claims: [String: Int64]?) {
        self.init(
            Dictionary((claims ?? [:]).map { (ByteString($0.key), $0.value) }) { max($0, $1) }
        )
    }
}
