import WiberAuth
import WiberBase

/// The group with which a login waits for its check (docs/design/security.md#passwords).
///
/// It follows from the user that the client claims to be. Any stranger can make that claim, so the
/// classes take turns, and none has priority.
enum LoginClass: Int, CaseIterable, Sendable {
    /// Applications, devices, readers and unknown names.
    case client
    /// Operators, and the admins of tenants.
    case staff
    /// The admins of the cluster, whom no tenant can create.
    case clusterAdmin

    /// A hashed token can belong to any user that has one, and only this many are considered.
    private static let tokenUsersMax = 64

    /// Computes no hash and parses no rules, so it can run on an event loop.
    init(of login: Login, under all: AccessPolicy) {
        let policy = all.on(login.port)
        let users = Self.claimedUsers(of: login, under: policy)
        if users.contains(where: { $0.role == .admin && policy.overseesCluster($0) }) {
            self = .clusterAdmin
        } else {
            self = users.contains { $0.role == .admin || $0.role == .operator } ? .staff : .client
        }
    }

    private static func claimedUsers(of login: Login, under policy: AccessPolicy) -> [User] {
        func withoutRules(_ stored: StoredUser?) -> User? {
            var plain = stored
            plain?.rules = nil
            return plain?.user
        }
        if let key = login.nkey {
            let user = withoutRules(policy.stored.user(withNKey: key)) ?? policy.user(withNKey: key)
            return user.map { [$0] } ?? []
        }
        // The name comes first, because the password of an MQTT device is also tried as a token.
        if let name = login.passwordUser {
            let user = policy[name] ?? withoutRules(policy.stored[name])
            return user.map { [$0] } ?? []
        }
        if let token = login.token {
            return Array(policy.candidates(forToken: token).prefix(tokenUsersMax))
        }
        return login.certificateNames.compactMap { policy.user(withCertificate: $0) }
    }
}
