import WiberAuth
public import WiberBase

/// Changes of one account's stored users, of which either all or none take effect
/// (docs/design/security.md#the-user-store).
///
///     field    encoding
///     account  a string
///     basis    64 bits
///     changes  a 32-bit count, and for each change:
///              1 (add) or 2 (replace), and the user
///              3 (remove), the name, and the revision in 64 bits
///     role     64 bits, only in the command of a standby
///     lockout  the byte 1 in place of the role, only in a lockout
public struct UserCommand: Equatable, Sendable {
    /// The account of all the users.
    public var account: AccountName
    /// The last meta entry that the sender had applied.
    ///
    /// The leader refuses to add a user that a later entry has removed.
    public var basis: LogIndex
    /// The changes, which are applied in order.
    public var changes: [UserChange]
    /// The version of the role in which a standby has copied the changes; `nil` for a request.
    public var roleVersion: UInt64?
    /// Whether a closed account makes the removals, although another cluster keeps the users.
    ///
    /// The sender must not report them as confirmed (docs/design/security.md#server-powers).
    public var isLockout = false

    /// Creates a command.
    public init(_ changes: [UserChange], in account: AccountName, basis: LogIndex) {
        self.account = account
        self.basis = basis
        self.changes = changes
    }

    /// Whether the command stores no user.
    public var onlyRemoves: Bool { changes.allSatisfy { $0.user == nil } }

    /// The reason why no state would allow the command.
    public var problem: CommandRefusal? {
        guard changes.count <= UserChange.countMax, UserChange.batches(changes).count <= 1 else {
            return CommandRefusal(
                .tooLong,
                "One request can change at most \(UserChange.countMax) users, with"
                    + " \(UserChange.bytesMax >> 10) KiB in total. Send fewer users at a time."
            )
        }
        for change in changes {
            if let text = StoredUser.problem(withName: change.name) {
                return CommandRefusal(.badArguments, text)
            }
            guard let user = change.user else { continue }
            let text = user.account == account ? user.problem : "It belongs to another account."
            if let text {
                return CommandRefusal(.badArguments, "Cannot store user \(user.name). \(text)")
            }
        }
        return nil
    }

    var encoded: [UInt8] {
        var bytes: [UInt8] = []
        bytes.appendString(account)
        bytes.appendInteger(basis.rawValue)
        bytes.appendInteger(UInt32(changes.count))
        for change in changes { change.encode(into: &bytes) }
        if let roleVersion {
            bytes.appendInteger(roleVersion)
        } else if isLockout {
            bytes.append(1)
        }
        return bytes
    }

    static func decode(_ reader: inout ByteReader) throws(CodecError) -> UserCommand {
        let account = try reader.accountName()
        var command = UserCommand([], in: account, basis: try reader.identifier())
        for _ in 0..<(try MetaCommand.count(&reader)) {
            command.changes.append(try UserChange.decode(&reader))
        }
        if reader.remaining == 1 { command.isLockout = try reader.flag() }
        if reader.remaining > 0 { command.roleVersion = try reader.integer(UInt64.self) }
        return command
    }
}

extension MetaCommand {
    /// Whether the sender waits for all nodes, which a standby cannot afford while one is down.
    public var needsConfirmation: Bool {
        if case .changeUsers(let command) = self { command.roleVersion == nil } else { false }
    }
}
