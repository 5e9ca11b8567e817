import WiberAuth
import WiberBase
import Yams

/// Reads the keys `account`, `role` and `permissions`, of a user or of an identity provider's rule.
enum AccessParser {
    static let keys = ["account", "role", "permissions"]

    /// `account` and `permissions` are the defaults.
    static func parse(
        _ fields: [String: Node],
        account: AccountName?,
        permissions standard: Permissions?,
        _ parser: inout ConfigurationParser
    ) -> (account: AccountName, role: Role?, permissions: Permissions?) {
        let role = Role.allCases.first { $0.name == fields["role"]?.scalar?.string }
        if role == nil, let given = fields["role"] {
            parser.reader.error(given, "Invalid role: expected admin, operator or reader.")
        }
        let account: AccountName = parser.knownAccount(fields["account"]) ?? account ?? .global
        if role == .admin, !account.isGlobal, account != parser.accounts.system {
            parser.reader.error(
                fields["role"],
                "An admin manages the whole cluster, so it cannot be in the account \(account). Use"
                    + " `role: operator`, or move the user to the system account."
            )
        }
        var permissions = standard
        if let own = fields["permissions"] {
            permissions = PermissionsParser.parse(own, role: role, &parser.reader)
        } else if role == .reader, permissions?.publish == SubjectRules() {
            permissions?.publish = Permissions.readOnly.publish
        }
        return (account, role, permissions)
    }
}
