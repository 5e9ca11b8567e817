import WiberAuth
import WiberBase
import Yams

/// The key `authorization.users_file`, which names password files of Mosquitto.
extension ConfigurationParser {
    /// The users of one password file, and the setting that names it.
    struct UserFile {
        let node: Node
        let users: [User]
    }

    /// Reads one file or a list of them, whose users get `standard` by default.
    mutating func parseUserFiles(_ node: Node?, standard: Permissions?) -> [UserFile] {
        guard let node else { return [] }
        let entries: [Node] = node.sequence == nil ? [node] : reader.list(node, "users_file") ?? []
        var files: [UserFile] = []
        for entry in entries {
            files.append(UserFile(node: entry, users: parseUserFile(entry, standard: standard)))
        }
        return files
    }

    private mutating func parseUserFile(_ node: Node, standard: Permissions?) -> [User] {
        var fields: [String: Node] = ["path": node]
        if node.mapping != nil {
            let known = ["path", "account", "permissions"]
            fields = reader.fields(node, "users_file", known: known) ?? [:]
            if fields["path"] == nil { reader.error(node, "`users_file` needs a `path`.") }
        }
        let account: AccountName = reader.knownAccount(fields["account"]) ?? .global
        let permissions = reader.permissions(fields["permissions"]) ?? standard
        guard let path = reader.text(fields["path"], "users_file", limit: 1_024) else { return [] }
        let file: PasswordFile
        do {
            file = try PasswordFile.read(path)
        } catch {
            reader.error(node, error.description)
            return []
        }
        var users: [User] = []
        for entry in file.entries {
            let proof = User.Proof.password(entry.hash)
            users.append(
                User(name: entry.name, proof: proof, permissions: permissions, account: account)
            )
        }
        return users
    }
}
