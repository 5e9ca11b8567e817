import WiberBase

/// The head of an entry in the format of nats-server 2.15.
///
/// A snapshot is ``magic`` and these entries: `state.json`, one `consumers/<name>` for each consumer,
/// the messages with their subjects as names, and an entry whose fields are all zero.
///
///     varint  length of the name
///     varint  time in nanoseconds since 1970, zigzag-encoded
///     varint  sequence; 0 unless the entry is a message
///     varint  length of the header block
///     varint  length of the payload
///     bytes   name, header block, payload
struct SnapshotEntry: Equatable {
    static let magic = Array("NATSARC1".utf8)
    static let stateName = Array("state.json".utf8)
    static let consumerPrefix = Array("consumers/".utf8)

    var nameLength: UInt64 = 0
    var time: Int64 = 0
    var sequence: UInt64 = 0
    var headerLength: UInt64 = 0
    var payloadLength: UInt64 = 0

    func encode(into bytes: inout [UInt8]) {
        bytes.appendVarint(nameLength)
        bytes.appendVarint(UInt64(bitPattern: time << 1 ^ time >> 63))
        bytes.appendVarint(sequence)
        bytes.appendVarint(headerLength)
        bytes.appendVarint(payloadLength)
    }

    static func decode(_ reader: inout ByteReader) throws(SnapshotError) -> SnapshotEntry {
        SnapshotEntry(
            nameLength: try reader.varint(),
            time: try reader.zigzag(),
            sequence: try reader.varint(),
            headerLength: try reader.varint(),
            payloadLength: try reader.varint()
        )
    }
}
