public import WiberAuth
public import WiberBase

/// Some stored users of one account, with their hashes (docs/design/backups.md#copied-users).
///
/// In a backup, these blocks follow the topics, and form one chain of checksums. The checksums prove
/// nothing about the author, so a reader must check each user as it would check a request.
///
///     byte  size  field
///     0     …     account  32-bit length and text
///     …     4     count    0 ... usersMax
///     …     …     users    see `StoredUser.encode(into:)`, ascending by name
public struct UserBlock: Equatable, Sendable {
    /// The maximum number of users in a block.
    public static let usersMax = 256
    /// The size in bytes from which a block takes no further user.
    static let target = 64 << 10
    /// The maximum payload length of this block and of a ``UserPage``, in bytes.
    public static let lengthMax = 128 << 10

    /// The account that has the users.
    public let account: AccountName
    /// The users, ascending by name.
    public private(set) var users: [StoredUser] = []

    /// The number of users.
    public var count: Int { users.count }

    /// Takes as many of the first `candidates` as fit, which must be sorted by name.
    public init(_ candidates: [StoredUser], in account: AccountName) {
        self.account = account
        var size = 0
        for user in candidates.prefix(Self.usersMax) where size < Self.target {
            users.append(user)
            size += user.byteCount
        }
    }

    /// The encoded payload.
    public var payload: [UInt8] {
        var bytes: [UInt8] = []
        bytes.appendString(account)
        bytes.appendInteger(UInt32(users.count))
        for user in users { user.encode(into: &bytes) }
        return bytes
    }

    /// Decodes a payload.
    ///
    /// - Throws: ``BackupError`` if it is invalid.
    public init(payload: ArraySlice<UInt8>) throws(BackupError) {
        guard payload.count <= Self.lengthMax else { throw .tooMuch }
        do throws(CodecError) {
            self = try payload.read { (reader) throws(CodecError) in try Self.decode(&reader) }
        } catch {
            throw .damaged(error)
        }
    }

    /// Reads a payload that ends with the reader's bytes.
    static func decode(_ reader: inout ByteReader) throws(CodecError) -> UserBlock {
        var block = UserBlock([], in: try AccountName.decode(&reader))
        let count = try reader.integer(UInt32.self)
        guard count <= usersMax else { throw .invalid(field: "count", value: UInt64(count)) }
        var last: ByteString = ""
        for index in 0..<count {
            let user = try StoredUser.decode(&reader)
            // Reports print the name, so it must be valid even if the user is refused.
            guard user.account == block.account, last < user.name,
                StoredUser.problem(withName: user.name) == nil
            else { throw .invalid(field: "user", value: UInt64(index)) }
            last = user.name
            block.users.append(user)
        }
        guard reader.remaining == 0 else {
            throw .invalid(field: "length", value: UInt64(reader.remaining))
        }
        return block
    }
}
