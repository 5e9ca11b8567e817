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
        if role.state == .closed { return role.refusalWhileClosed(of: command) }
        guard role.isFollowing, role.users.areCopies, supervisor(of: command.account) != nil
        else { return nil }
        return "This account is a standby, and has the stored users of its primary, the remote"
            + " \(role.remote). Change them there, or promote or stop the standby first."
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

extension AccountRole {
    /// A closed account confirms no change that the cluster which takes it over could undo.
    fileprivate func refusalWhileClosed(of command: UserCommand) -> String? {
        if command.onlyRemoves, command.isLockout { return nil }
        if Mutant.oldPrimaryConfirmsRemoval.isOn, command.onlyRemoves, isSuperseded {
            return nil
        }
        guard !usersOwner.isEmpty else {
            // A standby that has found no users to copy would miss a new one.
            let adds = command.changes.contains { if case .add = $0 { true } else { false } }
            return adds ? MetaState.closedText : nil
        }
        let cluster = "The other cluster (\(usersOwner))"
        return isSuperseded
            ? "\(cluster) has taken over this account and its stored users. Run the command there."
            : "\(cluster) is taking over this account and its stored users. Run the command there"
                + " after the switchover. `wiber standby status` shows how to open this one again."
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
            if let other = rivals(of: new).first {
                let kind = new.nkey != nil && new.nkey == other.nkey ? "the NKey" : "an access key"
                return CommandRefusal(
                    .exists,
                    "Another user has \(kind) of user \(new.name). Create a new key."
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
        // A full account can still replace a password, although the new hash may be longer.
        let addsPassword = command.changes.contains {
            ($0.user?.proofs.count ?? 0) > (self[$0.name]?.proofs.count ?? 0)
        }
        guard changesRules || addsPassword, new.bytes > max(old.bytes, limits.userBytesMax) else {
            return nil
        }
        return CommandRefusal(
            .quota,
            "The account's stored users can take at most \(limits.userBytesMax) bytes. Remove"
                + " some, or raise `max_user_bytes` in its limits."
        )
    }
}
