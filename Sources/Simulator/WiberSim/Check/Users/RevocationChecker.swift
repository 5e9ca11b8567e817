import WiberAuth
import WiberBase
import WiberMeta

/// Checks that planned switchovers undo no confirmed revocation
/// (docs/design/security.md#stored-users).
///
/// No command adds a name or a password twice. A cluster that is not the primary may lag.
final class RevocationChecker {
    /// The users whose removal no command has asked for.
    private var kept: [ByteString]
    private var removed: [ByteString] = []
    private var retired: [(name: ByteString, hash: Secret)] = []

    init(_ users: StoredUsers) { kept = users.page(limit: .max).map(\.name) }

    func willRemove(_ name: ByteString) { kept.removeAll { $0 == name } }

    /// Notes that a cluster has confirmed a removal, or the replacement of the passwords of `old`.
    func didConfirm(_ change: UserChange, of old: StoredUser) {
        if change.user == nil { removed.append(old.name) }
        retired += old.passwords.map { (old.name, $0) }
    }

    /// Checks the metadata of either cluster.
    func check(_ state: MetaState, in cluster: World) {
        guard let text = problem(in: state) else { return }
        (cluster.leading ?? cluster).checker.require(false, UserChecker.check, text)
    }

    private func problem(in state: MetaState) -> String? {
        let users = state.users
        if let name = kept.first(where: { users[$0] == nil }) {
            return "a switchover loses the user \(name)"
        }
        guard state.role(of: StandbyChecker.account).state == .primary else { return nil }
        if let name = removed.first(where: { users[$0] != nil }) {
            return "the primary has the user \(name), whose removal was confirmed"
        }
        let valid = retired.first { users[$0.name]?.passwords.contains($0.hash) == true }
        return valid.map { "the primary has a password of \($0.name) that was replaced" }
    }
}
