public import WiberBase

extension AccessPolicy {
    /// The reason why this node can have no stored users at all, as sentences.
    public var storedUsersRefusal: String? {
        if tokens.operatorMode != nil {
            return "In operator mode, all users come from JWTs. Create the user with `nsc`."
        }
        guard isEnabled, protectsData else {
            return "Stored users need authentication. Add `authorization` with an admin to the"
                + " configuration file of every node, or run `wiber admin reset`."
        }
        guard admitsStoredUsers else {
            return "With `verify_and_map`, only a certificate selects a user. Use `verify` instead."
        }
        return nil
    }

    /// The reason why this node's configuration keeps a stored user out, as sentences.
    public func conflict(with user: StoredUser) -> String? {
        if let refusal = storedUsersRefusal { return refusal }
        guard accounts[user.account] != nil else {
            return "The account \(user.account) does not exist. Add it to the configuration file."
        }
        if source == .generatedAdmin || source == .awaitedAdmin, self[user.name] != nil {
            return "The generated admin has the name '\(user.name)'. Choose another name."
        }
        if reserves(user.name) {
            return "The configuration file reserves the name '\(user.name)'. Choose another name."
        }
        if let key = user.nkey, reserves(ByteString(key)) {
            return "The configuration file already has this NKey. Create another key."
        }
        // A public key is no secret, so a tenant could draw the callout's clients into its account.
        if user.nkey != nil, tokens.callout != nil {
            return "With an auth callout, a stored user cannot have an NKey. Use a password."
        }
        // The management API never asks the callout, so a user with a role can still log in there.
        if user.role == nil, tokens.callout?.exempts(account: user.account) == false {
            return "The auth callout decides about the clients of the account \(user.account). Add"
                + " the user to that service, or use an account outside its `allowed_accounts`."
        }
        return nil
    }

    /// The effects of the configuration on a new user that an admin may not expect, as sentences.
    public func warnings(about user: StoredUser) -> [String] {
        var found: [String] = []
        if hasDefaultPermissions, user.rules == nil {
            found.append("Stored users do not get `default_permissions`. Only the role applies.")
        }
        if tokens.callout?.exempts(account: user.account) == false {
            found.append(
                "The auth callout decides about this account's clients. Its stored users can use"
                    + " only the console and the management API."
            )
        }
        if let text = missingRootKey(of: user) { found.append(text) }
        let kinds: [(ClientPort, String)] = [
            (.webSocket, "WebSocket"), (.mqtt, "MQTT"), (.leaf, "leaf node"),
        ]
        for (port, name) in kinds
        where !on(port).admitsStoredUsers && user.user.mayConnect(to: port) {
            found.append("Stored users cannot log in on the \(name) port, which has its own users.")
        }
        return found
    }

    /// Whether the configuration file gives a meaning to a name or an NKey, on any port.
    public func reserves(_ name: ByteString) -> Bool {
        isConfigured(name) || tokens.callout?.exemptUsers.contains(name) == true
            || tokens.providers.contains {
                !$0.namePrefix.isEmpty && name.starts(with: $0.namePrefix)
            }
    }

    /// Whether only the stored users can tell that a login is wrong.
    public func mayBeStored(_ login: Login) -> Bool {
        guard let claimed = login.nkey.map({ ByteString($0) }) ?? login.passwordUser else {
            return false
        }
        return mayStore(claimed)
    }

    /// Whether only the current stored users can tell that a verified user may log in.
    public func dependsOnStoredUsers(_ user: User) -> Bool {
        guard let token = user.token else { return user.storedSince != nil }
        let sharesNames =
            token.claims != nil || tokens.callout?.exempts(account: user.account) == true
        return sharesNames && mayStore(user.name)
    }

    private func mayStore(_ name: ByteString) -> Bool {
        storedUsersRefusal == nil && !reserves(name) && StoredUser.problem(withName: name) == nil
    }

    /// Whether a stored user has the name of a token's user.
    ///
    /// Other accounts do not count, so that a tenant cannot lock out the users of another.
    func isNameStored(of user: User) -> Bool {
        stored[user.name]?.account == user.account && !reserves(user.name)
    }

    /// The stored user with this name, if the configuration admits it to this port.
    public func storedUser(named name: ByteString) -> StoredUser? {
        guard admitsStoredUsers, let user = stored[name], conflict(with: user) == nil else {
            return nil
        }
        return user
    }
}
