import WiberBase

/// Writes consecutive chunks to a file in few calls, and copies only the short ones.
struct ChunkWriter {
    /// The size up to which a chunk is copied next to its neighbors.
    private static let copiedBytesMax = 8 << 10
    /// The size above which a chunk gets a call of its own.
    private static let joinedBytesMax = 256 << 10

    private let path: String
    private let disk: any Disk
    private var offset: Int
    /// The start of the next write, which ``copied`` follows.
    private var parts: [[UInt8]] = []
    private var copied: [UInt8]
    /// The size of the next write, in bytes.
    private var length: Int

    init(to path: String, at offset: Int, on disk: any Disk, head: [UInt8] = []) {
        self.path = path
        self.disk = disk
        self.offset = offset
        copied = head
        length = head.count
    }

    /// Writes the head, the chunks and `padding` zeros, in pieces that bound the use of memory.
    mutating func write(_ chunks: [Chunk], padding: Int = 0) throws(DiskError) {
        let short = chunks.lazy.map { $0.bytes.count }.filter { $0 <= Self.copiedBytesMax }
        let copiedLength = min(short.reduce(length, +), DiskStep.pieceTarget + Self.copiedBytesMax)
        copied.reserveCapacity(copiedLength + padding)
        for chunk in chunks {
            let isAlone = chunk.bytes.count > Self.joinedBytesMax
            if isAlone { try flush() }
            add(chunk.bytes)
            if isAlone || length >= DiskStep.pieceTarget { try flush() }
        }
        add([UInt8](repeating: 0, count: padding))
        try flush()
    }

    private mutating func add(_ bytes: [UInt8]) {
        length += bytes.count
        guard bytes.count > Self.copiedBytesMax else { return copied.append(contentsOf: bytes) }
        endCopy()
        parts.append(bytes)
    }

    private mutating func endCopy() {
        if !copied.isEmpty { parts.append(exchange(&copied, with: [])) }
    }

    private mutating func flush() throws(DiskError) {
        guard length > 0 else { return }
        endCopy()
        try disk.write(path, at: offset, parts: parts)
        offset += length
        (parts, length) = ([], 0)
    }
}
