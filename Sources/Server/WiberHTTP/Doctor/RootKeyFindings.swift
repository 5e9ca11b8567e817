import WiberAuth
import WiberBase
import WiberManagementAPI

/// The findings about the root keys of the stored users' access keys
/// (docs/design/sqs.md#access-keys).
enum RootKeyFindings {
    static func all(_ census: UserCensus) -> [Finding] {
        census.entries.compactMap(missing) + [unused(census.unusedRootKeys)].compactMap { $0 }
    }

    private static func missing(_ entry: UserCensus.Entry) -> Finding? {
        guard entry.withoutRootKey > 0 else { return nil }
        var names = entry.namesWithoutRootKey.map(\.text)
        if !names.isEmpty, names.count < entry.withoutRootKey {
            names.append(Wording.count(entry.withoutRootKey - names.count, "other"))
        }
        let users = Wording.count(entry.withoutRootKey, "stored user")
        let ids = Wording.list(entry.missingRootKeys.map(\.description).sorted())
        let affected =
            names.isEmpty
            ? "An operator can see the users' names." : "It affects \(Wording.list(names))."
        let text = Finding.Text(
            title: "\(users) of account \(entry.account) cannot use an access key",
            cause: "This node's `access_key_file` lacks the root key \(ids). \(affected)",
            remedy: "Add the root key to the file on every node, and run `wiber config reload`."
                + " If it is lost, replace each access key with `wiber user edit`."
        )
        return Finding(severity: .warning, kind: .rootKeyMissing, account: entry.account) { text }
    }

    private static func unused(_ ids: [(position: Int, id: RootKeys.ID)]) -> Finding? {
        guard !ids.isEmpty else { return nil }
        let keys = ids.map { "number \($0.position + 1) (\($0.id))" }
        let text = Finding.Text(
            title: "No access key needs \(Wording.count(ids.count, "old root key"))",
            cause: "Unused in `access_key_file`: \(Wording.list(keys)).",
            remedy: "Remove the unused keys from the file on every node, and run `wiber config"
                + " reload`. Keep a copy for the backups that need them."
        )
        return Finding(severity: .notice, kind: .rootKeyUnused) { text }
    }
}
