import WiberBase

/// Encodes a compressed segment file incrementally.
///
/// The segment's header and footer are separate, uncompressed blocks. A repair can therefore
/// rewrite them in place with the same length.
struct BlockWriter: Sendable {
    private let blockLength: Int
    private var pending: ArraySlice<UInt8> = []
    private var table = BlockTable()
    /// The file offset of the next output.
    var end: Int { table.blocksEnd }

    init(blockLength: Int) {
        self.blockLength = min(max(1, blockLength), Block.lengthMax)
    }

    /// Encodes the segment's header.
    mutating func begin(_ header: [UInt8]) -> [UInt8] { encode(header[...], mayCompress: false) }

    /// Whether complete blocks are left for the next ``add(_:)``.
    var hasBacklog: Bool { pending.count >= blockLength }

    /// Buffers a chunk, and returns the blocks that are now complete.
    ///
    /// Compression runs on the shard's thread, so a large chunk takes several calls.
    mutating func add(_ bytes: [UInt8]) -> [UInt8] {
        if pending.isEmpty { pending = bytes[...] } else if !bytes.isEmpty { pending += bytes }
        var blocks: [UInt8] = []
        var budget = pending.count > MessageSize.large + blockLength ? Block.lengthMax : .max
        while hasBacklog, budget > 0 {
            blocks += encode(pending.prefix(blockLength), mayCompress: true)
            pending.removeFirst(blockLength)
            budget -= blockLength
        }
        if !hasBacklog { pending = Array(pending)[...] }  // Release the chunk.
        return blocks
    }

    /// Returns the rest of the file: the last block, the segment's footer and the block table.
    ///
    /// - Precondition: There is no backlog.
    mutating func finish(_ footer: [UInt8]) -> [UInt8] {
        var blocks = pending.isEmpty ? [] : encode(pending[...], mayCompress: true)
        pending = []
        blocks += encode(footer[...], mayCompress: false)
        return blocks + table.encode()
    }

    /// The size of the file once it is finished.
    var fileSize: Int { table.fileSize }

    private mutating func encode(_ bytes: ArraySlice<UInt8>, mayCompress: Bool) -> [UInt8] {
        var blocks: [UInt8] = []
        var rest = bytes
        while !rest.isEmpty {
            let piece = rest.prefix(Block.lengthMax)
            rest = rest.dropFirst(Block.lengthMax)
            let block = piece.withUnsafeBytes {
                Block.encode($0, start: table.length, mayCompress: mayCompress)
            }
            table.append(length: piece.count, storedLength: block.count - Block.headerLength)
            blocks += block
        }
        return blocks
    }
}
