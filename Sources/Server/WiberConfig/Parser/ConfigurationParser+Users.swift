import Foundation
import WiberAuth
import WiberBase
import Yams

/// The `authorization` section.
extension ConfigurationParser {
    /// The top-level keys of the users and accounts, which SIGHUP reloads.
    static let accessKeys =
        ["authorization", "auth_timeout", "accounts", "system_account"] + operatorKeys
    private static let proofKeys = [
        "password", "password_file", "token", "token_file", "nkey", "certificate",
    ]
    /// The most warnings about single users, so that a fleet's file cannot flood the log.
    private static let userWarningsMax = 10

    /// Reads the users; any `authorization` key requires authentication, even an empty one.
    mutating func parseAccess(_ fields: [String: Node], tls: TLSSettings) -> AccessPolicy {
        let guests = ["websocket", "mqtt"].map { fields[$0]?["no_auth_user"]?.scalar?.string }
        var policy =
            parseOperator(fields) ?? fields["authorization"].map {
                parseUsers($0, tls: tls, guests: guests)
            }
            ?? AccessPolicy()
        policy.timeout = parseTimeout(fields["auth_timeout"], "auth_timeout") ?? policy.timeout
        policy.accounts = accounts
        policy.tokens.callout = parseCallout(fields["authorization"]?["auth_callout"], for: policy)
        return policy
    }

    /// Reads a duration that cannot overflow a deadline.
    mutating func parseTimeout(_ node: Node?, _ what: String) -> Instant.Span? {
        guard let nanoseconds = reader.duration(node, what) else { return nil }
        let span = Instant.Span(nanoseconds: nanoseconds)
        if span < .milliseconds(1) || span > .seconds(86_400) {
            reader.error(node, "`\(what)` must be from 1ms to 24h.")
        }
        return span
    }

    private mutating func parseUsers(
        _ node: Node,
        tls: TLSSettings,
        guests: [String?]
    ) -> AccessPolicy {
        let known = ["users", "users_file", "default_permissions", "no_auth_user", "auth_callout"]
        let fields = reader.fields(node, "authorization", known: known, hasSecrets: true) ?? [:]
        let anonymous = reader.text(fields["no_auth_user"], "no_auth_user")
        let standard = fields["default_permissions"].map { parsePermissions($0, role: nil) }
        let files = parseUserFiles(fields["users_file"], standard: standard)
        let filed = AccessPolicy(users: files.flatMap { $0.users })
        let entries =
            reader.list(fields["users"], "authorization.users", limit: UserClaims.usersMax) ?? []
        var claims = UserClaims()
        var users: [User] = []
        // The users of the files for which `users` has an entry without credentials.
        var completed: Set<ByteString> = []
        var warningCount = 0
        for entry in entries {
            guard let user = parseUser(entry, filed: filed, standard: standard, &completed) else {
                continue
            }
            if let problem = claims.add(user) { reader.error(entry, problem + ".") }
            let isAnonymous = ([anonymous] + guests).contains(user.name.text)
            if let warning = check(user, at: entry, isAnonymous: isAnonymous, tls: tls) {
                warningCount += 1
                if warningCount <= Self.userWarningsMax { reader.warn(entry, warning) }
            }
            users.append(user)
        }
        if warningCount > Self.userWarningsMax {
            let more = Plural.of(warningCount - Self.userWarningsMax, "more user")
            reader.warn(node, "Plain or missing credentials also affect \(more).")
        }
        for file in files {
            for user in file.users {
                if completed.remove(user.name) != nil { continue }
                if let problem = claims.add(user) { reader.error(file.node, problem + ".") }
                users.append(user)
            }
        }
        if entries.isEmpty, users.isEmpty {
            reader.warn(node, "`authorization` has no users, so every client is refused.")
        }
        if let anonymous, !users.contains(where: { $0.name == anonymous }) {
            reader.error(fields["no_auth_user"], "`no_auth_user` must name one of the `users`.")
        }
        return AccessPolicy(users: users, anonymousUser: anonymous)
    }

    /// Reports an error in a user's credentials, and returns a warning about them.
    private mutating func check(
        _ user: User,
        at node: Node,
        isAnonymous: Bool,
        tls: TLSSettings
    ) -> String? {
        func name() -> String { ConfigurationReader.shown(user.name.text) }
        switch user.proof {
        case .password(let secret) where !secret.isHash:
            return
                "The password of '\(name())' is plain text. Use the hash that `wiber passwd` prints."
        case .certificate
        where TLSSettings.PortName.allCases.allSatisfy({
            $0 == .peers || tls[$0]?.authorityFile == nil
        }):
            reader.error(
                node,
                "The certificate of '\(name())' cannot be verified. Enable `tls` with a `ca_file`."
            )
            return nil
        case .none where !isAnonymous:
            return
                "No client can log in as '\(name())'. Add a password, token, nkey or certificate."
        case .password, .token, .nkey, .certificate, .none: return nil
        }
    }

    /// Reads an entry of `users`.
    ///
    /// An entry without credentials takes the password, and by default the account and the
    /// permissions, of the user with its name in `filed`. That name is added to `completed`.
    private mutating func parseUser(
        _ node: Node,
        filed: AccessPolicy,
        standard: Permissions?,
        _ completed: inout Set<ByteString>
    ) -> User? {
        let known = ["user"] + Self.proofKeys + ["account", "role", "permissions"]
        guard let fields = reader.fields(node, "a user", known: known, hasSecrets: true) else {
            return nil
        }
        if Self.proofKeys.count(where: { fields[$0] != nil }) > 1 {
            reader.error(node, "Give a user only one of password, token, nkey and certificate.")
        }
        let proof = parseProof(fields)
        var listed: User?
        if case .none = proof, let text = fields["user"]?.scalar?.string {
            listed = filed[ByteString(text)]
        }
        if let listed { completed.insert(listed.name) }
        let role = Role.allCases.first { $0.name == fields["role"]?.scalar?.string }
        if role == nil, let given = fields["role"] {
            reader.error(given, "Invalid role: expected admin, operator or reader.")
        }
        let account: AccountName = knownAccount(fields["account"]) ?? listed?.account ?? .global
        if role == .admin, !account.isGlobal, account != accounts.system {
            reader.error(
                fields["role"],
                "An admin manages the whole cluster, so it cannot be in the account \(account). Use"
                    + " `role: operator`, or move the user to the system account."
            )
        }
        var permissions: Permissions? = listed?.permissions ?? standard
        if let own = fields["permissions"] {
            permissions = parsePermissions(own, role: role)
        } else if role == .reader, permissions?.publish == SubjectRules() {
            permissions?.publish = Permissions.readOnly.publish
        }
        if fields["user"] == nil { reader.error(node, "The user has no name. Add `user: NAME`.") }
        guard let name = reader.text(fields["user"], "user") else { return nil }
        // The text protocol ends a name at a space, and HTTP ends it at a colon.
        guard listed != nil || !name.utf8.contains(where: " :".utf8.contains) else {
            reader.error(fields["user"], "Invalid user name: remove its spaces and colons.")
            return nil
        }
        return User(
            name: name,
            proof: listed?.proof ?? proof,
            role: role,
            permissions: permissions,
            account: account
        )
    }

    private mutating func parseProof(_ fields: [String: Node]) -> User.Proof {
        if let text = secret(fields, "password") { return .password(Secret(text)) }
        if let text = credential(fields, "nkey") { return .nkey(text) }
        if let text = secret(fields, "token") {
            if text.contains(" ") {
                reader.error(
                    fields["token"] ?? fields["token_file"],
                    "Invalid token: remove its spaces."
                )
            }
            return .token(Secret(text))
        }
        guard let text = credential(fields, "certificate") else { return .none }
        if let name = CertificateName(text) { return .certificate(name) }
        reader.error(
            fields["certificate"],
            "Invalid certificate name: expected a subject such as CN=alice,O=Acme, an email"
                + " address, a URI or a DNS name."
        )
        return .none
    }

    /// The value of `key`, or the line in the file that `key_file` names.
    private mutating func secret(_ fields: [String: Node], _ key: String) -> String? {
        let fileKey = key + "_file"
        guard let path = credential(fields, fileKey) else { return credential(fields, key) }
        guard let data = try? FileHandle(forReadingAtPath: path)?.read(upToCount: 2_048),
            let text = String(data: data, encoding: .utf8)
        else {
            reader.error(
                fields[fileKey],
                "Cannot read a \(key) from \(path). Check that the file exists, is readable and is not empty."
            )
            return nil
        }
        let line = text.trimmingCharacters(in: .newlines)
        return reader.text(
            Node.scalar(.init(line, Tag(.str), .any, fields[fileKey]?.mark)),
            "content of \(fileKey)",
            limit: 1_024
        )
    }

    mutating func credential(_ fields: [String: Node], _ key: String) -> String? {
        // A template that lacks a value must not yield the password "null".
        guard fields[key]?.isNull != true else {
            reader.error(fields[key], "Invalid \(key): expected non-empty text.")
            return nil
        }
        return reader.text(fields[key], key, limit: 1_024)
    }

    // MARK: Permissions

    mutating func parsePermissions(_ node: Node, role: Role?) -> Permissions {
        let fields = restrictions(node, "permissions", ["publish", "subscribe", "allow_responses"])
        // Restricting a reader's subscriptions must not permit it to publish.
        let unstated = role == .reader ? Permissions.readOnly.publish : SubjectRules()
        return Permissions(
            publish: parseRules(fields["publish"], "publish") ?? unstated,
            subscribe: parseRules(fields["subscribe"], "subscribe") ?? SubjectRules(),
            responses: parseResponses(fields["allow_responses"])
        )
    }

    /// Refuses an empty mapping, which reads as "nothing" but would permit everything.
    private mutating func restrictions(
        _ node: Node,
        _ what: String,
        _ known: [String]
    ) -> [String: Node] {
        if node.mapping?.isEmpty == true {
            reader.error(node, "`\(what)` is empty. Add `\(known[0])` or `\(known[1])`.")
        }
        return reader.fields(node, what, known: known) ?? [:]
    }

    private mutating func parseRules(_ node: Node?, _ action: String) -> SubjectRules? {
        guard let node else { return nil }
        guard node.mapping != nil else {
            return SubjectRules(allowTemplates: parseList(node, action))
        }
        let fields = restrictions(node, action, ["allow", "deny"])
        return SubjectRules(
            allowTemplates: fields["allow"].map { parseList($0, action) },
            denyTemplates: fields["deny"].map { parseList($0, action) } ?? []
        )
    }

    private mutating func parseList(_ node: Node, _ action: String) -> [RuleTemplate] {
        let entries = node.scalar != nil && !node.isNull ? [node] : reader.list(node, action) ?? []
        let allowsQueue = action == "subscribe"
        return entries.compactMap { entry in
            guard let text = reader.text(entry, "\(action) rule", limit: 1_024) else { return nil }
            if let rule = RuleTemplate.parse(text, allowsQueue: allowsQueue) { return rule }
            let (shown, syntax) = (ConfigurationReader.shown(text), RuleTemplate.syntax(for: text))
            reader.error(entry, "Invalid \(action) rule '\(shown)': \(syntax).")
            return nil
        }
    }

    private mutating func parseResponses(_ node: Node?) -> Permissions.Responses? {
        var responses = Permissions.Responses()
        guard let node, node.mapping != nil else {
            return reader.flag(node, "allow_responses") == true ? responses : nil
        }
        let fields = reader.fields(node, "allow_responses", known: ["max", "expires"]) ?? [:]
        if let count = reader.integer(fields["max"], "allow_responses.max", in: 1...1_000_000_000) {
            responses.count = count
        }
        if let lifetime = parseTimeout(fields["expires"], "allow_responses.expires") {
            responses.lifetime = lifetime
        }
        return responses
    }
}
