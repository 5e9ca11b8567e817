public import WiberBase

/// The part of an access key that the metadata, backups and standbys contain.
///
/// It lets no client log in, because the secret also depends on one of the ``RootKeys``.
public struct StoredAccessKey: Equatable, Sendable {
    /// The length of a salt, in bytes.
    public static let saltLength = 16

    /// The ID, which is unique in the cluster.
    public var id: ByteString
    /// Random bytes that no API shows.
    public var salt: [UInt8]
    /// The root key that has issued the secret.
    public var rootKey: RootKeys.ID

    /// Creates a key with a new ID of 20 capital letters and digits, and a new salt.
    public init(rootKey: RootKeys.ID, using random: inout some RandomNumberGenerator) {
        let digits = Array("ABCDEFGHIJKLMNOPQRSTUVWXYZ234567".utf8)
        let rest = (0..<18).map { _ in digits[Int(random.next() >> 59)] }
        id = ByteString(bytes: "WK".utf8 + rest)
        salt = (0..<Self.saltLength).map { _ in UInt8(random.next() >> 56) }
        self.rootKey = rootKey
    }

    /// Creates a key from its stored values.
    public init(id: ByteString, salt: [UInt8], rootKey: RootKeys.ID) {
        self.id = id
        self.salt = salt
        self.rootKey = rootKey
    }

    /// Appends the key.
    ///
    ///     text  ID
    ///     text  salt
    ///     8     ID of the root key
    func encode(into bytes: inout [UInt8]) {
        bytes.appendString(id)
        bytes.appendString(ByteString(bytes: salt))
        bytes.appendInteger(rootKey.rawValue)
    }

    static func decode(_ reader: inout ByteReader) throws(CodecError) -> StoredAccessKey {
        StoredAccessKey(
            id: try reader.byteString(limit: AccessKey.idLengthMax),
            salt: try reader.byteString(limit: saltLength).utf8,
            rootKey: RootKeys.ID(rawValue: try reader.integer(UInt64.self))
        )
    }
}
