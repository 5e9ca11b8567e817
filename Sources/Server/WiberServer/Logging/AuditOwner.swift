import WiberBase
import WiberHTTP

/// The user whose share of the audit log a record takes
/// (docs/design/accounts.md#the-management-port).
///
/// Accounts get equal shares. An account divides its share between the roles, and a role between
/// its users. A fleet of devices therefore takes nothing from the admins of its account.
struct AuditOwner: Hashable {
    /// The number of levels at which shares are divided.
    static let levels = 3

    let account: AccountName
    private(set) var role: String
    private(set) var user: ByteString
    /// Anyone can cause failed logins in a user's name, so those and notices count as another role.
    private var isProven: Bool

    init(_ record: AuditRecord) {
        account = record.userAccount
        role = record.role
        user = record.user
        isProven =
            record.outcome != AuditRecord.unauthorized && record.action != AuditRecord.noticeAction
    }

    /// Stands for all users with the same account and role.
    var peers: AuditOwner { share(at: 1) }

    /// The account at level 0, the role at level 1, and the user at level 2.
    func share(at level: Int) -> AuditOwner {
        var share = self
        if level < 2 { share.user = "" }
        if level < 1 {
            share.role = ""
            share.isProven = false
        }
        return share
    }
}
