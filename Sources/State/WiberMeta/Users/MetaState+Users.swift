public import WiberAuth
public import WiberBase

extension MetaState {
    /// Explains why a command's conditions do not hold, or why its result would exceed `limits`.
    ///
    /// Only growth is refused, so that an account can get back below a limit that was lowered.
    /// `fitsMemory` gets the bytes that the account's users and all users would take.
    public func refusal(
        of command: UserCommand,
        limits: AccountLimits,
        fitsMemory: (_ own: Int, _ all: Int) -> Bool = { _, _ in true }
    ) -> CommandRefusal? {
        if let text = refusal(byRoleOfUsers: command) { return CommandRefusal(.badState, text) }
        return users.refusal(of: command, limits: limits, fitsMemory: fitsMemory)
    }

    /// Refuses a copy that is outdated, and a request that a standby would undo or miss.
    private func refusal(byRoleOfUsers command: UserCommand) -> String? {
        if let version = command.roleVersion {
            let isCurrent =
                version == roles[command.account]?.version && supervisor(of: command.account) != nil
            return isCurrent ? nil : "Another command has changed the role of the account."
        }
        guard let role = roles[command.account] else { return nil }
        if role.state == .closed {
            // Clients can still read an old primary, so an admin must be able to lock them out.
            return role.isSuperseded && command.onlyRemoves ? nil : Self.closedText
        }
        guard role.isFollowing, role.users.areCopies, supervisor(of: command.account) != nil
        else { return nil }
        return "This account is a standby, and has the stored users of its primary. Change them"
            + " there, or promote or stop the standby first."
    }

    /// Applies a command without regard to limits, which can differ between nodes.
    mutating func changeUsers(_ command: UserCommand, at index: LogIndex) -> [MetaChange] {
        guard refusal(byRoleOfUsers: command) == nil else { return [] }
        var changed = users
        guard changed.perform(command, revision: index.rawValue) == nil else { return [] }
        let names = command.changes.map(\.name).filter {
            changed[$0]?.revision != users[$0]?.revision
        }
        guard !names.isEmpty else { return [] }
        users = changed
        usersRevision = index.rawValue
        // A standby that is started again must not undo this change unasked.
        if command.roleVersion == nil, roles[command.account]?.isFollowing == true {
            roles[command.account]?.users = .own
        }
        return [.usersChanged(names)]
    }
}

extension StoredUsers {
    /// Makes the changes up to the first one whose condition fails.
    fileprivate mutating func perform(_ command: UserCommand, revision: UInt64) -> CommandRefusal? {
        for change in command.changes {
            let holder = self[change.name]
            let own = holder?.account == command.account ? holder : nil
            switch change {
            case .add(let new):
                guard holder == nil else {
                    return CommandRefusal(
                        .exists,
                        "The user name \(new.name) is taken. Choose another name."
                    )
                }
            case .replace(let new):
                guard own?.revision == new.revision else { return .userChanged(new.name) }
            case .remove(let name, let expected):
                guard let own else { continue }
                let ignoresEdits =
                    expected == UserChange.anyRevision
                    && own.firstRevision <= command.basis.rawValue
                guard ignoresEdits || own.revision == expected else { return .userChanged(name) }
                remove(name)
            }
            guard var new = change.user else { continue }
            if let key = new.nkey, let other = user(withNKey: key), other.name != new.name {
                return CommandRefusal(
                    .exists,
                    "Another user has the NKey of user \(new.name). Create a new key."
                )
            }
            new.account = command.account
            put(new, revision: revision)
        }
        return nil
    }
}

extension CommandRefusal {
    static func userChanged(_ name: ByteString) -> CommandRefusal {
        CommandRefusal(
            .conflict,
            "Another request has changed or removed user \(name). Check the user, and run the"
                + " command again if necessary."
        )
    }
}

extension StoredUsers {
    /// Tries a command on a copy, and checks the size of the result.
    fileprivate func refusal(
        of command: UserCommand,
        limits: AccountLimits,
        fitsMemory: (_ own: Int, _ all: Int) -> Bool
    ) -> CommandRefusal? {
        var changed = self
        if let refusal = changed.perform(command, revision: .max) { return refusal }
        let (old, new) = (usage(of: command.account), changed.usage(of: command.account))
        if new.count > max(old.count, limits.usersMax) {
            return CommandRefusal(
                .quota,
                "The account can have at most \(limits.usersMax) stored users. Remove some, or"
                    + " raise `max_users` in its limits."
            )
        }
        // The users of other accounts must not prevent a change of a password.
        let changesRules = command.changes.contains { $0.user?.rules != self[$0.name]?.rules }
        if new.count > old.count || changesRules && new.bytes > old.bytes,
            !fitsMemory(new.memoryBytes, changed.total.memoryBytes)
        {
            return CommandRefusal(
                .quota,
                "The cluster's memory for stored users is full, or this account has used its share."
                    + " Remove some users, or give the nodes more `memory`."
            )
        }
        guard new.bytes > max(old.bytes, limits.userBytesMax) else { return nil }
        return CommandRefusal(
            .quota,
            "The account's stored users can take at most \(limits.userBytesMax) bytes. Remove"
                + " some, or raise `max_user_bytes` in its limits."
        )
    }
}
