public import WiberBase

/// The keys of a consumer that are paused, or have their own limits
/// (docs/design/consumers.md#limits-and-weights).
public struct KeyRecords: Sendable {
    /// The state of one key, which default limits remove.
    struct Entry: Equatable {
        let key: ByteString
        let limits: KeyLimits

        /// The bytes that the entry takes in a checkpoint.
        var size: Int { limits == KeyLimits() ? 0 : 1 + key.utf8.count + limits.encoded.count }
        var memoryBytes: Int { size + KeyRecords.overheadBytes }
    }

    /// The lengths that a key with a record may have, in bytes.
    public static let keyLengths = 1...255
    /// The most records of one consumer.
    public static let countMax = 10_000
    /// The most bytes for all records, which must fit into a log entry beside other records.
    public static let bytesMax = 240 << 10
    /// The memory for a key in the tables of the progress and the scheduler, without its name.
    private static let overheadBytes = 200
    private static let entriesPerRecord = 64

    private var limits: [ByteString: KeyLimits] = [:]
    /// The bytes that the records take in a checkpoint.
    public private(set) var byteCount = 0

    /// The number of keys that have a record.
    public var count: Int { limits.count }
    /// Whether all keys follow the consumer's settings.
    public var isEmpty: Bool { limits.isEmpty }
    var memoryBytes: Int { byteCount + count * Self.overheadBytes }

    /// All records, sorted by key.
    var all: [Entry] {
        limits.map { Entry(key: $0.key, limits: $0.value) }.sorted { $0.key < $1.key }
    }

    /// The limits of a key, which are the defaults if it has no record.
    public subscript(key: ByteString) -> KeyLimits { limits[key] ?? KeyLimits() }

    /// Returns whether there is space to give a key these limits.
    public func hasSpace(for new: KeyLimits, of key: ByteString) -> Bool {
        let growth = growth(by: Entry(key: key, limits: new))
        guard growth > 0 else { return true }
        return byteCount + growth <= Self.bytesMax && (limits[key] != nil || count < Self.countMax)
    }

    mutating func apply(_ entry: Entry) {
        // A leader's changes are logged in the order of their keys, and so may pass the limit for a
        // moment. Only a forged backup doubles it.
        let growth = growth(by: entry)
        guard byteCount + growth <= 2 * Self.bytesMax else { return }
        byteCount += growth
        limits[entry.key] = entry.limits == KeyLimits() ? nil : entry.limits
    }

    private func growth(by entry: Entry) -> Int {
        entry.size - Entry(key: entry.key, limits: self[entry.key]).size
    }

    func checkConsistency() {
        let bytes = limits.reduce(0) { $0 + Entry(key: $1.key, limits: $1.value).size }
        checkCount("bytes of key records", kept: byteCount, found: bytes)
    }

    // MARK: Encoding

    /// Returns the log records that state these entries for a consumer.
    static func records(of entries: [Entry], id: UInt64) -> [ConsumerRecord] {
        stride(from: 0, to: entries.count, by: entriesPerRecord).map {
            .keys(id: id, Array(entries[$0...].prefix(entriesPerRecord)))
        }
    }

    /// Logs the present state of some keys.
    func write(_ keys: Set<ByteString>, id: UInt64, to writer: inout RecordWriter) {
        let entries = keys.sorted().map { Entry(key: $0, limits: self[$0]) }
        for record in Self.records(of: entries, id: id) { writer.append(record) }
    }

    static func encode(_ entries: [Entry], into bytes: inout [UInt8]) {
        bytes.append(UInt8(entries.count))
        for entry in entries {
            bytes.append(UInt8(entry.key.utf8.count))
            bytes += entry.key.utf8
            bytes += entry.limits.encoded
        }
    }

    static func decode(_ reader: inout ByteReader) throws(CodecError) -> [Entry] {
        var entries: [Entry] = []
        for _ in 0..<(try reader.integer(UInt8.self)) {
            let key = ByteString(bytes: try reader.slice(Int(try reader.integer(UInt8.self))))
            guard !key.isEmpty else { throw .invalid(field: "key", value: 0) }
            entries.append(Entry(key: key, limits: try KeyLimits(&reader)))
        }
        return entries
    }
}
