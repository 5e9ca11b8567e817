package import WiberBase

/// One entry of the audit log, without its time.
package struct AuditRecord: Sendable {
    /// The outcome of an action that succeeded.
    package static let ok = "ok"
    /// The outcome of an action that was invalid or impossible.
    package static let failed = "failed"
    /// The outcome of a login with wrong credentials.
    package static let unauthorized = "unauthorized"
    /// The outcome of an action that the user's role or permissions do not allow.
    package static let forbidden = "forbidden"

    /// The name of a configured user, or empty.
    ///
    /// An unknown name is never recorded, because it may be a password in the wrong field.
    package let user: ByteString
    /// The name of the user's role, or empty.
    package let role: String
    /// The user's own account.
    package let userAccount: AccountName
    /// The account in which the action applies.
    package let account: AccountName
    /// The client's address; empty for a signal.
    package let address: String
    package let action: String
    /// The topic, consumer, node or file to which the action applies, or empty.
    package let target: String
    package let outcome: String

    package init(
        user: ByteString?,
        role: String? = nil,
        userAccount: AccountName = .global,
        account: AccountName? = nil,
        address: String,
        action: String,
        target: String,
        outcome: String
    ) {
        self.user = user ?? ""
        self.role = role ?? ""
        self.userAccount = userAccount
        self.account = account ?? userAccount
        self.address = address
        self.action = action
        self.target = target
        self.outcome = outcome
    }
}
