public import WiberBase

extension StoredUser {
    private static let roles: [Role?] = [nil, .reader, .operator, .admin]

    /// The length of the encoding, which counts against the account's limit.
    public var byteCount: Int {
        var bytes: [UInt8] = []
        encode(into: &bytes)
        return bytes.count
    }

    /// Appends the user.
    ///
    /// Integers are little-endian. A text starts with its length, and a list with its count (4).
    ///
    ///     text  name
    ///     text  account
    ///     8     revision
    ///     8     first revision
    ///     8     ID
    ///     1     role: 0 none, 1 reader, 2 operator, 3 admin
    ///     1     flags: 1 NKey, 2 access keys
    ///     …     the text of the NKey, or else a list of hashes
    ///     …     with access keys: their count (1), and for each the ID (text), the salt (text) and
    ///           the ID of the root key (8)
    ///     1     0, or 1 and the rules:
    ///           1     publish: 0, or 1 and the allow list
    ///           list  publish: deny
    ///           1     subscribe: 0, or 1 and the allow list
    ///           list  subscribe: deny
    ///           1     responses: 0, or 1 and their count (8) and lifetime in nanoseconds (8)
    public func encode(into bytes: inout [UInt8]) {
        bytes.appendString(name)
        bytes.appendString(account)
        bytes.appendInteger(revision)
        bytes.appendInteger(firstRevision)
        bytes.appendInteger(id)
        bytes.append(UInt8(Self.roles.firstIndex(of: role) ?? 0))
        bytes.append((nkey == nil ? 0 : 1) | (accessKeys.isEmpty ? 0 : 2))
        switch credentials {
        case .passwords(let hashes): Self.append(hashes.map { $0.revealed.text }, to: &bytes)
        case .nkey(let key): bytes.appendString(key)
        }
        if !accessKeys.isEmpty { bytes.append(UInt8(clamping: accessKeys.count)) }
        for key in accessKeys { key.encode(into: &bytes) }
        bytes.append(rules == nil ? 0 : 1)
        guard let rules else { return }
        for lists in [rules.publish, rules.subscribe] {
            bytes.append(lists.allow == nil ? 0 : 1)
            if let allow = lists.allow { Self.append(allow, to: &bytes) }
            Self.append(lists.deny, to: &bytes)
        }
        bytes.append(rules.responses == nil ? 0 : 1)
        guard let responses = rules.responses else { return }
        bytes.appendInteger(Int64(responses.count))
        bytes.appendInteger(responses.lifetime.nanoseconds)
    }

    /// Reads a user, which can still have a ``problem``.
    ///
    /// - Throws: `CodecError` if the bytes are truncated, malformed or over a limit.
    public static func decode(_ reader: inout ByteReader) throws(CodecError) -> StoredUser {
        let name = try reader.byteString(limit: nameLengthMax)
        let account = try AccountName.decode(&reader)
        var user = StoredUser(name: name, account: account, credentials: .passwords([]))
        user.revision = try reader.integer(UInt64.self)
        user.firstRevision = try reader.integer(UInt64.self)
        user.id = try reader.integer(UInt64.self)
        let role = Int(try reader.integer(UInt8.self))
        guard role < roles.count else { throw .invalid(field: "role", value: UInt64(role)) }
        user.role = roles[role]
        let flags = try reader.integer(UInt8.self)
        guard flags <= 3 else { throw .invalid(field: "user flags", value: UInt64(flags)) }
        if flags & 1 != 0 {
            user.credentials = .nkey(try text(&reader))
        } else {
            let hashes = try list(&reader)
            user.credentials = .passwords(hashes.map { Secret($0) })
        }
        if flags & 2 != 0 { user.accessKeys = try accessKeys(&reader) }
        guard try flag(&reader) else { return user }
        var rules = UserRules()
        rules.publish = try lists(&reader)
        rules.subscribe = try lists(&reader)
        if try flag(&reader) {
            var responses = Permissions.Responses()
            responses.count = Int(clamping: try reader.integer(Int64.self))
            responses.lifetime.nanoseconds = try reader.integer(UInt64.self)
            rules.responses = responses
        }
        user.rules = rules
        return user
    }

    private static func append(_ texts: [String], to bytes: inout [UInt8]) {
        bytes.appendInteger(UInt32(clamping: texts.count))
        for text in texts { bytes.appendString(text) }
    }

    private static func accessKeys(
        _ reader: inout ByteReader
    ) throws(CodecError) -> [StoredAccessKey] {
        let count = try reader.integer(UInt8.self)
        guard count > 0 else { throw .invalid(field: "access keys", value: 0) }
        var keys: [StoredAccessKey] = []
        for _ in 0..<count { keys.append(try StoredAccessKey.decode(&reader)) }
        return keys
    }

    private static func flag(_ reader: inout ByteReader) throws(CodecError) -> Bool {
        let value = try reader.integer(UInt8.self)
        guard value <= 1 else { throw .invalid(field: "user flag", value: UInt64(value)) }
        return value == 1
    }

    private static func text(_ reader: inout ByteReader) throws(CodecError) -> String {
        let bytes = try reader.byteString(limit: bytesMax)
        guard bytes.isValidUTF8 else { throw .invalid(field: "user text", value: 0) }
        return bytes.text
    }

    private static func list(_ reader: inout ByteReader) throws(CodecError) -> [String] {
        let count = try reader.integer(UInt32.self)
        guard count <= UserRules.countMax else {
            throw .invalid(field: "user list", value: UInt64(count))
        }
        var texts: [String] = []
        for _ in 0..<count { texts.append(try text(&reader)) }
        return texts
    }

    private static func lists(_ reader: inout ByteReader) throws(CodecError) -> UserRules.Lists {
        var lists = UserRules.Lists()
        if try flag(&reader) { lists.allow = try list(&reader) }
        lists.deny = try list(&reader)
        return lists
    }
}
