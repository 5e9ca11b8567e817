public import WiberAuth
public import WiberBase

/// One entry of a checkpoint, which restates the metadata as it was before its first piece.
///
///     field         encoding
///     version       8 bits, as in a ``MetaCommand``
///     number        32 bits, from 0
///     isLast        8 bits
///     cluster       only in piece 0: everything but the topics
///     topics        a 32-bit count, and the records
///     deletedNames  a 32-bit count, and the strings
///     accounts      a 32-bit count, and the records; absent if nothing is left
///     notes         a 32-bit count, and the notes; absent if nothing is left
///     roles         a 32-bit count, and each account with its role; absent if nothing is left
///     users         their revision in 64 bits, a 32-bit count, and the users; absent if none are
///                   left, or if the cluster never had any
public struct CheckpointPiece: Sendable {
    /// A piece's place in its checkpoint.
    struct Position: Sendable {
        var number: UInt32
        var isLast: Bool
    }

    var position: Position
    /// The state without its topics, which only the first piece has.
    public internal(set) var cluster: MetaState?
    /// Some of the topics.
    public internal(set) var topics: [TopicRecord] = []
    /// Some names of deleted topics, which the configuration file must not create again.
    public internal(set) var deletedNames: [TopicName] = []
    /// Some of the account JWTs.
    public internal(set) var accounts: [AccountRecord] = []
    /// Some of the doctor's notes.
    var notes: [DoctorNote] = []
    /// Some of the roles.
    public internal(set) var roles: [(key: AccountName, value: AccountRole)] = []
    /// Some of the stored users.
    public internal(set) var users: [StoredUser] = []
    var usersRevision: UInt64?
}

extension CheckpointPiece {
    /// Decodes an entry of the meta log; `nil` if it is not a piece that this version knows.
    public init?(_ chunk: Chunk) {
        guard let piece = Self.read(chunk, Self.decode) else { return nil }
        self = piece
    }

    /// Decodes only the position, which is all that a node with the current state needs.
    static func position(of chunk: Chunk) -> Position? { read(chunk, decodePosition) }

    private static func read<Value>(
        _ chunk: Chunk,
        _ decode: (inout ByteReader) throws(CodecError) -> Value
    ) -> Value? {
        guard chunk.header.kind == .checkpoint else { return nil }
        return chunk.bytes.withUnsafeBytes { bytes in
            var reader = ByteReader(bytes, at: ChunkHeader.size)
            return try? decode(&reader)
        }
    }

    private static func decodePosition(_ reader: inout ByteReader) throws(CodecError) -> Position {
        try MetaCommand.checkVersion(&reader)
        return Position(number: try reader.integer(), isLast: try reader.flag())
    }

    static func decode(_ reader: inout ByteReader) throws(CodecError) -> CheckpointPiece {
        var piece = CheckpointPiece(position: try decodePosition(&reader))
        if piece.position.number == 0 { piece.cluster = try MetaState.decodeCluster(&reader) }
        for _ in 0..<(try reader.integer(UInt32.self)) {
            piece.topics.append(try TopicRecord.decode(&reader))
        }
        for _ in 0..<(try reader.integer(UInt32.self)) {
            piece.deletedNames.append(
                TopicName(qualified: try reader.byteString(limit: TopicName.lengthMax))
            )
        }
        for _ in 0..<(reader.remaining == 0 ? 0 : try reader.integer(UInt32.self)) {
            piece.accounts.append(try AccountRecord.decode(&reader))
        }
        for _ in 0..<(reader.remaining == 0 ? 0 : try reader.integer(UInt32.self)) {
            piece.notes.append(try DoctorNote.decode(&reader))
        }
        for _ in 0..<(reader.remaining == 0 ? 0 : try reader.integer(UInt32.self)) {
            piece.roles.append((try reader.accountName(), try AccountRole(&reader)))
        }
        guard reader.remaining > 0 else { return piece }
        piece.usersRevision = try reader.integer(UInt64.self)
        for _ in 0..<(try reader.integer(UInt32.self)) {
            piece.users.append(try StoredUser.decode(&reader))
        }
        return piece
    }
}

/// Encodes a state as a checkpoint, one piece at a time.
public struct CheckpointEncoder: Sendable {
    private var cluster: [UInt8] = []
    private var topics: ArraySlice<TopicRecord>
    private var deletedNames: ArraySlice<TopicName>
    private var accounts: ArraySlice<AccountRecord>
    private var notes: ArraySlice<DoctorNote>
    private var roles: ArraySlice<(key: AccountName, value: AccountRole)>
    private var users: StoredUsers
    private let usersRevision: UInt64
    /// The name of the last user that was encoded.
    private var lastUser: ByteString?
    private var owesUsers: Bool
    private var number: UInt32 = 0

    /// Starts a checkpoint, which later changes of `state` do not affect.
    public init(_ state: MetaState, deletedNames: [TopicName]) {
        state.encodeCluster(into: &cluster)
        topics = state.allTopics[...]
        self.deletedNames = deletedNames[...]
        accounts = state.accounts.all[...]
        notes = state.notes.all[...]
        roles = state.roles.sorted { $0.key < $1.key }[...]
        users = state.users
        usersRevision = state.usersRevision
        owesUsers = state.usersRevision > 0
        if Mutant.checkpointWithoutUsers.isOn { users = StoredUsers() }
    }

    /// Whether the last piece has been taken.
    public var isFinished: Bool { hasOnlyUsersLeft && !owesUsers }

    /// Whether any remaining pieces contain nothing but users.
    public var hasOnlyUsersLeft: Bool {
        number > 0 && topics.isEmpty && deletedNames.isEmpty && accounts.isEmpty && notes.isEmpty
            && roles.isEmpty
    }

    /// Takes the next piece, which exceeds `size` bytes by at most one element of each list.
    public mutating func nextPiece(size: Int) -> [UInt8] {
        var body = number == 0 ? cluster : []
        Self.take(&topics, into: &body, size) { $0.encode(into: &$1) }
        Self.take(&deletedNames, into: &body, size) { $1.appendString($0) }
        if !accounts.isEmpty || !notes.isEmpty || !roles.isEmpty || owesUsers {
            Self.take(&accounts, into: &body, size) { $0.encode(into: &$1) }
        }
        if !notes.isEmpty || !roles.isEmpty || owesUsers {
            Self.take(&notes, into: &body, size) { $0.encode(into: &$1) }
        }
        if !roles.isEmpty || owesUsers {
            Self.take(&roles, into: &body, size) { entry, bytes in
                bytes.appendString(entry.key)
                entry.value.encode(into: &bytes)
            }
        }
        if owesUsers { takeUsers(into: &body, size) }
        var bytes = [MetaCommand.version]
        bytes.appendInteger(number)
        number += 1
        bytes.append(isFinished ? 1 : 0)
        return bytes + body
    }

    /// Reads the users page by page, so that a piece takes the same time for any number of them.
    private mutating func takeUsers(into bytes: inout [UInt8], _ size: Int) {
        bytes.appendInteger(usersRevision)
        let page = users.page(after: lastUser, limit: 512)
        var rest = page[...]
        Self.take(&rest, into: &bytes, size) { $0.encode(into: &$1) }
        lastUser = page.dropLast(rest.count).last?.name
        owesUsers = !users.page(after: lastUser, limit: 1).isEmpty
    }

    /// Appends a count and at least one element, if there is one.
    private static func take<Element>(
        _ elements: inout ArraySlice<Element>,
        into bytes: inout [UInt8],
        _ size: Int,
        _ encode: (Element, inout [UInt8]) -> Void
    ) {
        let start = bytes.count
        var count: UInt32 = 0
        bytes.appendInteger(count)
        while count == 0 || bytes.count < size, let element = elements.popFirst() {
            encode(element, &bytes)
            count += 1
        }
        bytes.setInteger(count, at: start)
    }
}
