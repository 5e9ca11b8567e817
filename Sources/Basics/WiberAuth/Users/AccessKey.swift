public import WiberBase

/// A key with which a client of the SQS API signs its requests (docs/design/sqs.md#access-keys).
public enum AccessKey: Equatable, Sendable {
    /// A key of the configuration file, which contains the secret.
    case configured(id: ByteString, secret: Secret)
    /// A key of a stored user, whose secret follows from a root key.
    case stored(StoredAccessKey)

    /// The ID that tells the node to check the request's session token instead of its signature.
    public static let tokenID: ByteString = "token"
    /// The longest ID, in bytes.
    public static let idLengthMax = 128

    /// The public name of the key, which each request states.
    public var id: ByteString {
        switch self {
        case .configured(let id, _): id
        case .stored(let key): key.id
        }
    }

    /// The reason to refuse an ID, without a final period; `nil` if a request can state it.
    public static func problem(withID id: ByteString) -> String? {
        guard !id.isEmpty, id.utf8.count <= idLengthMax,
            id.utf8.allSatisfy({ Secret.isAlphanumeric($0, or: "-_.") })
        else {
            return "Invalid access key ID: use 1 to \(idLengthMax) letters, digits, `-`, `_` or `.`"
        }
        return id == tokenID ? "The access key ID `token` is reserved. Choose another ID" : nil
    }
}

extension AccessPolicy {
    /// The configured or stored user with an access key, which is then the user's proof.
    ///
    /// A user about whom an auth callout must decide has no usable key, because the callout's
    /// service cannot check a signature.
    public func user(withAccessKey id: ByteString) -> User? {
        var found = configuredUser(withAccessKey: id)
        var key = found?.accessKey
        if found == nil, !isCatchingUp, let name = stored.user(withAccessKey: id)?.name {
            let owner = storedUser(named: name)
            found = owner?.user
            key = owner?.accessKeys.first { $0.id == id }.map { AccessKey.stored($0) }
        }
        guard var user = found, let key, tokens.callout?.exempts(user) != false else { return nil }
        user.proof = .accessKey(key)
        return user
    }

    /// Whether only the stored users can tell that no user has an access key.
    public func mayStore(accessKey id: ByteString) -> Bool {
        storedUsersRefusal == nil && configuredUser(withAccessKey: id) == nil
    }

    /// The reason why this node cannot verify an access key of a user, as sentences.
    public func missingRootKey(of user: StoredUser) -> String? {
        guard let key = user.accessKeys.first(where: { !rootKeys.contains($0.rootKey) }) else {
            return nil
        }
        return "The access key \(key.id) of user \(user.name) needs the root key \(key.rootKey)."
            + " Add that key to `authorization.access_key_file` on every node."
    }
}
