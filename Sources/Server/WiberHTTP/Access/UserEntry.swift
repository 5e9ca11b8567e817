import WiberAuth
import WiberBase

/// A user as the HTTP API shows it, without any secret.
struct UserEntry: Codable, Sendable {
    struct Rules: Codable, Sendable {
        /// `nil` permits all subjects.
        let allow: [String]?
        let deny: [String]

        init(_ rules: SubjectRules) {
            allow = rules.allow?.map(\.description)
            deny = rules.deny.map(\.description)
        }
    }

    struct Grants: Codable, Sendable {
        let publish: Rules
        let subscribe: Rules
        /// Whether the user may also answer the requests that it receives.
        let responses: Bool
    }

    /// Empty for the clients of a port without authentication.
    let name: String
    /// The name in a JWT, whose user is known by its key.
    let label: String?
    let account: String
    let credential: String
    let role: String?
    /// `nil` if everything is permitted.
    let permissions: Grants?
    var connections: Int

    var key: [String] { [account, name] }

    init(_ user: User?, in account: AccountName, connections: Int = 0) {
        name = user?.name.text ?? ""
        label = user?.token.flatMap { $0.name.isEmpty || $0.calloutAccount != nil ? nil : $0.name }
        self.account = account.description
        credential = user.map(Self.credential) ?? "none"
        role = user?.role?.name
        permissions = user.map(\.permissions).flatMap { given in
            given.isUnrestricted
                ? nil
                : Grants(
                    publish: Rules(given.publish),
                    subscribe: Rules(given.subscribe),
                    responses: given.responses != nil
                )
        }
        self.connections = connections
    }

    private static func credential(of user: User) -> String {
        if let token = user.token {
            return token.claims != nil ? "oidc" : token.calloutAccount == nil ? "jwt" : "callout"
        }
        return switch user.proof {
        case .password: "password"
        case .token: "token"
        case .nkey: "nkey"
        case .certificate: "certificate"
        case .none: "none"
        }
    }
}
