public import WiberAuth
public import WiberBase

/// A change of one stored user, on the condition that the user is as the caller saw it.
public enum UserChange: Equatable, Sendable {
    /// Adds a user whose name is free; its revisions are ignored.
    case add(StoredUser)
    /// Replaces the user that has the same name, account and revision.
    case replace(StoredUser)
    /// Removes the user with this revision, and also succeeds if the account has no such name.
    case remove(ByteString, revision: UInt64)

    /// Lets a removal match any revision of a user that existed at the command's basis.
    public static let anyRevision = UInt64.max
    /// The most changes in one command.
    public static let countMax = 256
    /// The total size of the changes in one command, in bytes.
    public static let bytesMax = 240 << 10

    /// The name of the user.
    public var name: ByteString {
        switch self {
        case .add(let user), .replace(let user): user.name
        case .remove(let name, _): name
        }
    }

    /// The user that the change stores; `nil` for a removal.
    public var user: StoredUser? {
        switch self {
        case .add(let user), .replace(let user): user
        case .remove: nil
        }
    }

    /// Splits changes into lists that each fit into one command, and keeps their order.
    public static func batches(_ changes: [UserChange]) -> [[UserChange]] {
        var batches: [[UserChange]] = []
        var size = 0
        for change in changes {
            var bytes: [UInt8] = []
            change.encode(into: &bytes)
            if batches.isEmpty || batches.last?.count == countMax || size + bytes.count > bytesMax {
                batches.append([])
                size = 0
            }
            batches[batches.count - 1].append(change)
            size += bytes.count
        }
        return batches
    }

    func encode(into bytes: inout [UInt8]) {
        switch self {
        case .add(let user):
            bytes.append(1)
            user.encode(into: &bytes)
        case .replace(let user):
            bytes.append(2)
            user.encode(into: &bytes)
        case .remove(let name, let revision):
            bytes.append(3)
            bytes.appendString(name)
            bytes.appendInteger(revision)
        }
    }

    static func decode(_ reader: inout ByteReader) throws(CodecError) -> UserChange {
        switch try reader.integer(UInt8.self) {
        case 1: return .add(try StoredUser.decode(&reader))
        case 2: return .replace(try StoredUser.decode(&reader))
        case 3:
            let name = try reader.byteString(limit: StoredUser.nameLengthMax)
            return .remove(name, revision: try reader.integer(UInt64.self))
        case let tag: throw .invalid(field: "user change", value: UInt64(tag))
        }
    }
}
