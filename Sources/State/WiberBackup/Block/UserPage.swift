import WiberAuth
public import WiberBase

/// The response of `STANDBY.USERS`: a part of all users of an account, or of their changes.
///
///     byte  size  field
///     0     8     nonce    of the request
///     8     8     version
///     16    1     flags    1 changes, 2 last
///     17    4     count    of removed names: 0 ... UserBlock.usersMax
///     21    …     names    each a 32-bit length and text
///     …     …     users    the payload of a ``UserBlock``
public struct UserPage: Equatable, Sendable {
    /// The request's random number, which no other client of the primary knows.
    public var nonce: UInt64 = 0
    /// The index in the primary's meta log as of which the page was read.
    public var version: UInt64 = 0
    /// Whether the page leaves out the users that have not changed since the request's version.
    public var isChanges = false
    /// Whether no page follows.
    public var isLast = true
    /// The removed users, in a page of changes.
    public var removed: [ByteString] = []
    /// The existing users.
    public var block: UserBlock

    /// Creates the last page of all users.
    public init(_ block: UserBlock) { self.block = block }

    /// The name after which the next page starts; `nil` if the page is empty.
    public var lastName: ByteString? { (removed + block.users.map(\.name)).max() }

    /// The encoded block, including its header.
    public var encoded: [UInt8] {
        var bytes: [UInt8] = []
        bytes.appendInteger(nonce)
        bytes.appendInteger(version)
        let flags: UInt8 = (isChanges ? 1 : 0) | (isLast ? 2 : 0)
        bytes.append(flags)
        bytes.appendInteger(UInt32(removed.count))
        for name in removed { bytes.appendString(name) }
        return BlockWriter.encode(.userPage, bytes + block.payload, number: 0, previous: 0)
    }

    /// Decodes a response.
    ///
    /// - Throws: ``BackupError`` if it is no valid page.
    public init(encoded bytes: [UInt8]) throws(BackupError) {
        let frame = try Block.decode(bytes[...])
        guard frame.kind == .userPage else { throw .misplaced(frame.kind) }
        do throws(CodecError) {
            self = try frame.payload.read { (reader) throws(CodecError) in
                try Self.decode(&reader)
            }
        } catch {
            throw .damaged(error)
        }
    }

    private static func decode(_ reader: inout ByteReader) throws(CodecError) -> UserPage {
        var page = UserPage(UserBlock([], in: .global))
        page.nonce = try reader.integer(UInt64.self)
        page.version = try reader.integer(UInt64.self)
        let flags = try reader.integer(UInt8.self)
        page.isChanges = flags & 1 != 0
        page.isLast = flags & 2 != 0
        let count = try reader.integer(UInt32.self)
        guard count <= UserBlock.usersMax else {
            throw .invalid(field: "count", value: UInt64(count))
        }
        for _ in 0..<count {
            page.removed.append(try reader.byteString(limit: StoredUser.nameLengthMax))
        }
        page.block = try UserBlock.decode(&reader)
        return page
    }
}
