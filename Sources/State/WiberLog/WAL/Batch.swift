import WiberBase

/// A batch that is ready to be written, and shares its payloads with the chunks.
struct Batch: Sendable {
    let header: BatchHeader
    /// The encoded header and table.
    let head: [UInt8]
    let chunks: [Chunk]

    /// Builds a batch, and fills in the checksums, count and length of `header`.
    init(_ header: BatchHeader, _ rows: [BatchRow], salt: UInt32) {
        var header = header
        var table: [UInt8] = []
        table.reserveCapacity(rows.count * RecordHeader.size)
        var (chunks, payload) = ([Chunk](), 0)
        chunks.reserveCapacity(rows.count)
        for row in rows {
            row.header.encode(into: &table)
            guard let chunk = row.chunk else { continue }
            chunks.append(chunk)
            payload += chunk.bytes.count
        }
        header.tableChecksum = CRC32C.checksum(table)
        header.count = UInt32(rows.count)
        header.length = UInt32(Self.length(records: rows.count, payload: payload))
        var head: [UInt8] = []
        head.reserveCapacity(BatchHeader.size + table.count)
        header.finish(into: &head, salt: salt)
        head += table
        self.header = header
        self.head = head
        self.chunks = chunks
    }

    var length: Int { Int(header.length) }
    var paddedLength: Int { header.paddedLength }

    /// The length of a batch without padding, in bytes.
    static func length(records: Int, payload: Int) -> Int {
        BatchHeader.size + records * RecordHeader.size + payload
    }
}
