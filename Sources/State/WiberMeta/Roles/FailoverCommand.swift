public import WiberBase

/// A change of an account's role or of its inert topics (docs/design/standby.md#roles-and-epochs).
///
/// It is encoded as the account's name, the version, a tag of 8 bits, and the action's fields.
public struct FailoverCommand: Equatable, Sendable {
    /// The change to make.
    public enum Action: Equatable, Sendable {
        /// Stores the next role, and freezes or activates the topics as it requires.
        case setRole(AccountRole)
        /// Records the sequence at which each frozen topic of a promotion ends.
        case noteEnds([GroupID: Sequence])
        /// Lets a frozen topic continue as the standby of the log with this identity.
        case adopt(GroupID, history: UniqueID)
        /// Renames and parks a topic, so that a standby topic can take its name.
        case save(GroupID, TopicConfiguration.Successor)
        /// Records how many messages a saved topic has, and deletes it if there are none.
        case finishSaving(GroupID, count: UInt64)
        /// Activates a parked topic and its delay queue.
        case activate(GroupID)
    }

    /// The account.
    public var account: AccountName
    /// The version of the role from which the command was planned; with another, it has no effect.
    public var version: UInt64
    /// The change.
    public var action: Action

    /// Creates a command for an account whose present role is `role`.
    public init(_ action: Action, in account: AccountName, after role: AccountRole) {
        self.action = action
        self.account = account
        version = role.version
    }

    var encoded: [UInt8] {
        var bytes: [UInt8] = []
        bytes.appendString(account)
        bytes.appendInteger(version)
        func append(_ tag: UInt8, _ number: UInt64) {
            bytes.append(tag)
            bytes.appendInteger(number)
        }
        switch action {
        case .setRole(let role):
            bytes.append(1)
            role.encode(into: &bytes)
        case .noteEnds(let ends):
            append(2, UInt64(ends.count))
            for (group, end) in ends.sorted(by: { $0.key < $1.key }) {
                bytes.appendInteger(group.rawValue)
                bytes.appendInteger(end.rawValue)
            }
        case .adopt(let group, let history):
            append(3, group.rawValue)
            history.encode(into: &bytes)
        case .save(let group, let successor):
            append(4, group.rawValue)
            successor.encode(into: &bytes)
        case .finishSaving(let group, let count):
            append(5, group.rawValue)
            bytes.appendInteger(count)
        case .activate(let group): append(6, group.rawValue)
        }
        return bytes
    }

    init(_ reader: inout ByteReader) throws(CodecError) {
        account = try reader.accountName()
        version = try reader.integer()
        switch try reader.integer(UInt8.self) {
        case 1: action = .setRole(try AccountRole(&reader))
        case 2:
            var ends: [GroupID: Sequence] = [:]
            for _ in 0..<(try reader.integer(UInt64.self)) {
                let group = try reader.identifier(GroupID.self)
                ends[group] = try reader.identifier(Sequence.self)
            }
            action = .noteEnds(ends)
        case 3: action = .adopt(try reader.identifier(), history: try UniqueID.decode(&reader))
        case 4: action = .save(try reader.identifier(), try TopicConfiguration.Successor(&reader))
        case 5: action = .finishSaving(try reader.identifier(), count: try reader.integer())
        case 6: action = .activate(try reader.identifier())
        case let tag: throw .invalid(field: "action", value: UInt64(tag))
        }
    }
}

extension AccountRole {
    private static var numbers: [WritableKeyPath<Self, UInt64>] {
        [
            \.version, \.site, \.identity, \.family, \.epoch, \.newestEpoch, \.followed, \.replacer,
            \.peer, \.ticket, \.skippedCount,
        ]
    }

    private static var flags: [WritableKeyPath<Self, Bool>] {
        [\.isDemoted, \.isSuperseded, \.isPlanned, \.isForced, \.owesNotice, \.isFollowed]
    }

    /// Appends the state and the flags as 8 bits each, the numbers, the time and the two texts.
    ///
    /// Bits 4 to 6 of the state's byte have ``users``. Bit 7 says that ``usersOwner`` follows.
    func encode(into bytes: inout [UInt8]) {
        bytes.append(state.rawValue | users.rawValue << 4 | (usersOwner.isEmpty ? 0 : 0x80))
        for path in Self.flags { bytes.append(self[keyPath: path] ? 1 : 0) }
        for path in Self.numbers { bytes.appendInteger(self[keyPath: path]) }
        bytes.appendInteger(promotedAt.rawValue)
        bytes.appendString(remote)
        bytes.appendString(note)
        if !usersOwner.isEmpty { bytes.appendString(usersOwner) }
    }

    init(_ reader: inout ByteReader) throws(CodecError) {
        self.init(site: 0)
        let number = try reader.integer(UInt8.self)
        guard let known = State(rawValue: number & 0x0f),
            let users = Users(rawValue: number >> 4 & 7)
        else {
            throw .invalid(field: "role", value: UInt64(number))
        }
        state = known
        self.users = users
        for path in Self.flags { self[keyPath: path] = try reader.flag() }
        for path in Self.numbers { self[keyPath: path] = try reader.integer() }
        promotedAt = try reader.identifier()
        remote = try reader.byteString(limit: 255)
        note = try reader.byteString(limit: Self.noteLengthMax)
        if number & 0x80 != 0 { usersOwner = try reader.byteString(limit: 255) }
    }
}

extension TopicConfiguration.Fork {
    func encode(into bytes: inout [UInt8]) {
        history.encode(into: &bytes)
        bytes.appendInteger(end.rawValue)
    }

    init(_ reader: inout ByteReader) throws(CodecError) {
        self.init(history: try UniqueID.decode(&reader), end: try reader.identifier())
    }
}

extension TopicConfiguration.Successor {
    /// Appends the name, the fork, and the ranges as a blob.
    func encode(into bytes: inout [UInt8]) {
        bytes.appendString(name)
        fork.encode(into: &bytes)
        var list: [UInt8] = []
        list.appendRanges(ranges, from: .zero)
        bytes.appendBlob(list)
    }

    init(_ reader: inout ByteReader) throws(CodecError) {
        self.init(name: try reader.byteString(limit: 255))
        fork = try TopicConfiguration.Fork(&reader)
        var list = ByteReader(try reader.slice(Int(try reader.integer(UInt32.self))))
        ranges = try list.ranges(within: .zero..<fork.end)
    }
}

extension ByteReader {
    mutating func accountName() throws(CodecError) -> AccountName {
        guard let name = AccountName(try byteString(limit: TopicName.lengthMax)) else {
            throw .invalid(field: "account", value: 0)
        }
        return name
    }
}
