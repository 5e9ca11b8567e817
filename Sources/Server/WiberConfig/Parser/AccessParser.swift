import WiberAuth
import WiberBase
import Yams

/// Completes the `account`, `role` and `permissions` of a user or of an identity provider's rule.
enum AccessParser {
    /// Takes `account` and `permissions` as the defaults of an entry that has these `fields`.
    static func access(
        of entry: UserOptions,
        with fields: [String: Node],
        account: AccountName?,
        permissions standard: Permissions?
    ) -> (account: AccountName, role: Role?, permissions: Permissions?) {
        let account = fields["account"] == nil ? account ?? .global : entry.account
        var standard = standard
        if entry.role == .reader, standard?.publish == SubjectRules() {
            standard?.publish = Permissions.readOnly.publish
        }
        return (account, entry.role, entry.permissions ?? standard)
    }
}

extension ConfigurationReader {
    /// Reads permissions that do not belong to one user.
    mutating func permissions(_ node: Node?) -> Permissions? {
        value(node, "permissions") { try $0.permissions() }
    }
}
