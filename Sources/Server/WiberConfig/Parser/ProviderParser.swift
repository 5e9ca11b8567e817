import WiberAuth
import WiberBase
import Yams

/// Reads `authorization.oidc`, the list of identity providers.
struct ProviderParser {
    private static let keys = [
        "issuer", "audience", "name_claim", "name_prefix", "rules", "jwks_url", "jwks_file",
        "ca_file", "token_file", "console", "audience_claim",
    ]
    private static let consoleKeys = [
        "client_id", "client_secret", "client_secret_file", "scopes", "label", "url",
        "session_lifetime",
    ]
    private static let providersMax = 16
    private static let rulesMax = 1_000
    private static let sessionLifetimeMax = Instant.Span.seconds(12 * 3_600)

    /// Collects the errors, and knows the accounts.
    private var parser: ConfigurationParser
    private let standard: Permissions?

    private var reader: ConfigurationReader {
        get { parser.reader }
        set { parser.reader = newValue }
    }

    /// Reads the providers of the section `authorization`, after the accounts.
    static func parse(_ section: Node?, _ parser: inout ConfigurationParser) -> [IdentityProvider] {
        guard let node = section?["oidc"] else { return [] }
        // The errors of these permissions have been reported with the users.
        var silent = ConfigurationReader()
        let standard = silent.permissions(section?["default_permissions"])
        var own = ProviderParser(parser: parser, standard: standard)
        defer { parser = own.parser }
        var providers: [IdentityProvider] = []
        for entry in own.reader.list(node, "authorization.oidc", limit: providersMax) ?? [] {
            guard let provider = own.parseProvider(entry) else { continue }
            if providers.contains(where: { $0.issuer == provider.issuer }) {
                own.reader.error(entry, "Another provider has this issuer. Join their rules.")
            } else if providers.contains(where: { $0.mayShareNames(with: provider) }) {
                let text =
                    "Users of two providers could have the same name in one account. Give each"
                    + " provider a `name_prefix` with which no other one starts."
                own.reader.error(entry, text)
            }
            providers.append(provider)
        }
        return providers
    }

    private mutating func parseProvider(_ node: Node) -> IdentityProvider? {
        guard
            let fields = reader.fields(
                node,
                "an identity provider",
                known: Self.keys,
                hasSecrets: true
            )
        else { return nil }
        for key in ["issuer", "rules"]
        where fields[key] == nil || fields[key]?.sequence?.isEmpty == true {
            reader.error(node, "The identity provider has no `\(key)`. See docs/reference/oidc.md.")
        }
        // With a file or an address for the keys, an issuer is only a name.
        let isOnlyName =
            (fields["jwks_file"] ?? fields["jwks_url"]) != nil && fields["console"] == nil
        let issuer =
            isOnlyName
            ? reader.text(fields["issuer"], "issuer", limit: 1_024) : url(fields, "issuer")
        var provider = IdentityProvider(issuer: issuer ?? "")
        provider.audiences = texts(fields["audience"], "audience")
        let claims = ["aud", "client_id"]
        if let claim = reader.choice(fields["audience_claim"], "audience_claim", among: claims) {
            provider.audienceClaim = ByteString(claim)
        }
        provider.console = fields["console"].flatMap { parseConsole($0) }
        if provider.audiences.isEmpty, fields["console"] == nil {
            let text =
                "The identity provider has no `audience`, without which the tokens for other services"
                + " would log in. Add the value that the claim `aud` has in Wiber's tokens."
                + " If they have none, add their client ID, and set `audience_claim: client_id`."
            reader.error(node, text)
        }
        if let claim = reader.text(fields["name_claim"], "name_claim") {
            provider.nameClaim = ByteString(claim)
        }
        provider.namePrefix = ByteString(
            reader.text(fields["name_prefix"], "name_prefix", limit: 64) ?? ""
        )
        provider.keys.url = url(fields, "jwks_url")
        provider.keys.file = reader.text(fields["jwks_file"], "jwks_file", limit: 1_024)
        provider.keys.authorityFile = reader.text(fields["ca_file"], "ca_file", limit: 1_024)
        provider.keys.tokenFile = reader.text(fields["token_file"], "token_file", limit: 1_024)
        if provider.keys.url != nil, provider.keys.file != nil {
            reader.error(fields["jwks_file"], "Use only one of `jwks_url` and `jwks_file`.")
        }
        for entry in reader.list(fields["rules"], "rules", limit: Self.rulesMax) ?? [] {
            if provider.rules.last?.conditions.isEmpty == true {
                reader.error(
                    entry,
                    "This rule never applies, because the one before it has no `claims`."
                )
            }
            if let rule = parseRule(entry) { provider.rules.append(rule) }
        }
        if provider.console != nil, provider.rules.allSatisfy({ $0.role == nil }) {
            reader.warn(fields["console"], "No user can open the console. Give a rule a `role`.")
        }
        return provider
    }

    private mutating func parseRule(_ node: Node) -> IdentityProvider.Rule? {
        var entry = UserOptions()
        let fields = reader.read(node, Section("a rule", "claims " + Section.accessKeys)) {
            key,
            value in
            try key == "claims" || entry.set(key, to: value)
        }
        guard let fields else { return nil }
        var rule = IdentityProvider.Rule()
        (rule.account, rule.role, rule.permissions) = AccessParser.access(
            of: entry,
            with: fields,
            account: nil,
            permissions: standard
        )
        guard let claims = fields["claims"] else { return rule }
        // A misplaced line must not turn a rule into one for everybody.
        if claims.mapping?.isEmpty != false {
            reader.error(
                claims,
                "Invalid claims: expected one `NAME: VALUE` per line, such as `groups: staff`."
            )
        }
        for (key, value) in claims.mapping ?? [:] {
            let accepted = texts(value, "claim value")
            if accepted.isEmpty {
                reader.error(key, "The claim has no value. Give it one, or a list.")
            }
            rule.conditions[ByteString(reader.text(key, "claim") ?? "")] = accepted
        }
        return rule
    }

    private mutating func parseConsole(_ node: Node) -> IdentityProvider.Console? {
        guard let fields = reader.fields(node, "console", known: Self.consoleKeys, hasSecrets: true)
        else { return nil }
        if fields["client_id"] == nil { reader.error(node, "`console` needs a `client_id`.") }
        var console = IdentityProvider.Console(
            clientID: reader.text(fields["client_id"], "client_id") ?? ""
        )
        if fields["client_secret"] != nil, let file = fields["client_secret_file"] {
            reader.error(file, "Give `console` either `client_secret` or `client_secret_file`.")
        }
        let key = fields["client_secret"] == nil ? "client_secret_file" : "client_secret"
        console.clientSecret = reader.value(fields[key], key) { Secret(try $0.secret(for: key)) }
        console.scopes += texts(fields["scopes"], "scope").map(\.text).filter { $0 != "openid" }
        console.label = reader.text(fields["label"], "label", limit: 64)
        console.address = url(fields, "url")
        console.sessionLifetime = reader.timeout(fields["session_lifetime"], "session_lifetime")
        if let lifetime = console.sessionLifetime, lifetime > Self.sessionLifetimeMax {
            reader.error(fields["session_lifetime"], "`session_lifetime` must be at most 12h.")
        }
        return console
    }

    private mutating func url(_ fields: [String: Node], _ key: String) -> String? {
        guard let text = reader.text(fields[key], key, limit: 1_024) else { return nil }
        if !IdentityProvider.isSecure(text) {
            reader.error(
                fields[key],
                "Invalid \(key): expected an https URL, or an http URL on localhost."
            )
        }
        return text
    }

    /// Reads one text, or a list of them.
    private mutating func texts(_ node: Node?, _ what: String) -> [ByteString] {
        let entries =
            node.flatMap { $0.scalar != nil && !$0.isNull ? [$0] : nil }
            ?? reader.list(node, what, limit: 1_000)
        return (entries ?? []).compactMap { reader.text($0, what, limit: 1_024) }.map {
            ByteString($0)
        }
    }
}

extension IdentityProvider {
    /// Whether a user of each provider could get the same name in the same account.
    fileprivate func mayShareNames(with other: IdentityProvider) -> Bool {
        !Set(rules.map(\.account)).isDisjoint(with: other.rules.map(\.account))
            && (namePrefix.starts(with: other.namePrefix)
                || other.namePrefix.starts(with: namePrefix))
    }
}
