import WiberAuth

/// The refusal of a configuration that would replace the generated admin with no user at all.
struct AdminLockout: Error, CustomStringConvertible {
    /// The admin's file, if the node has not started and the operator can delete it.
    private let path: String?

    /// Returns `nil` unless `policy` needs a login, and only stored users could have one.
    init?(under policy: AccessPolicy, adminPath path: String? = nil) {
        guard policy.isEnabled, policy.users.isEmpty, policy.tokens.providers.isEmpty,
            policy.tokens.operatorMode == nil
        else { return nil }
        self.path = path
    }

    var description: String {
        "`authorization` replaces the generated admin, but has no users. Add a user with"
            + " `role: admin` to it."
            + (path.map { " To admit only stored users instead, delete \($0)." } ?? "")
    }
}
