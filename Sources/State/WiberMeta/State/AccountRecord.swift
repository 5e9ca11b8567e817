public import WiberBase

/// The JWT of an account that was pushed to the cluster, or the mark of its deletion.
///
///     field     encoding
///     name      a string
///     issuedAt  64 bits
///     token     a string, which is empty for a deleted account
public struct AccountRecord: Equatable, Sendable {
    /// The longest JWT, in bytes, which leaves a meta command space for the other fields.
    public static let tokenBytesMax = 250 << 10

    /// The account's public key.
    public let name: AccountName
    /// The time at which the JWT was issued, in seconds since 1970, also if it is deleted.
    public let issuedAt: UInt64
    /// The JWT, which each host verifies before it uses it; empty if the account is deleted.
    public let token: ByteString

    /// Creates a record.
    public init(name: AccountName, issuedAt: UInt64, token: ByteString) {
        self.name = name
        self.issuedAt = issuedAt
        self.token = token
    }

    /// About the size of the encoding, in bytes.
    var byteCount: Int { token.utf8.count + 72 }

    func encode(after tag: UInt8? = nil, into bytes: inout [UInt8]) {
        if let tag { bytes.append(tag) }
        bytes.appendString(name)
        bytes.appendInteger(issuedAt)
        bytes.appendString(token)
    }

    static func decode(_ reader: inout ByteReader) throws(CodecError) -> AccountRecord {
        AccountRecord(
            name: try AccountName.decode(&reader),
            issuedAt: try reader.integer(),
            token: try reader.byteString(limit: tokenBytesMax)
        )
    }
}

/// The account JWTs of a cluster, in which an older JWT never replaces a newer one
/// (docs/design/security.md#operator-mode).
public struct AccountRecords: Equatable, Sendable {
    /// The total size of the records, in bytes, beyond which none may grow.
    private static let bytesMax = 256 << 20

    private var records: [AccountName: AccountRecord] = [:]
    /// About the size of all records, in bytes.
    private(set) var byteCount = 0

    var count: Int { records.count }

    /// The record of an account; `nil` if it was never pushed.
    public subscript(name: AccountName) -> AccountRecord? { records[name] }

    /// All records, ordered by name.
    public var all: [AccountRecord] { records.values.sorted { $0.name < $1.name } }

    /// Explains why a record would not be stored, or returns `nil` if it would.
    func refusal(of record: AccountRecord) -> String? {
        let old = records[record.name]
        guard record.issuedAt >= old?.issuedAt ?? 0 else {
            return "The cluster has a newer JWT for this account. Pull it, or issue the JWT again."
        }
        guard byteCount + record.byteCount - (old?.byteCount ?? 0) <= Self.bytesMax else {
            return "The account JWTs would exceed 256 MiB in total. Delete unused accounts."
        }
        return nil
    }

    /// Stores a record, and returns whether that has changed anything.
    mutating func store(_ record: AccountRecord) -> Bool {
        guard refusal(of: record) == nil, records[record.name] != record else { return false }
        byteCount +=
            record.byteCount - (records.updateValue(record, forKey: record.name)?.byteCount ?? 0)
        return true
    }

    /// Checks ``byteCount`` against the records.
    func checkConsistency() {
        let found = records.values.reduce(0) { $0 + $1.byteCount }
        checkCount("bytes of account JWTs", kept: byteCount, found: found)
    }
}
