/// Splits a byte stream that arrives in pieces into blocks.
public struct BlockSplitter: Sendable {
    private var bytes: [UInt8] = []
    private var offset = 0

    /// Creates an empty splitter.
    public init() {}

    /// Whether bytes remain that have not been returned as a block.
    public var hasRest: Bool { offset < bytes.count }

    /// Buffers the next piece of the stream.
    public mutating func append(_ piece: ArraySlice<UInt8>) {
        if offset > 0 {
            bytes.removeFirst(offset)
            offset = 0
        }
        bytes += piece
    }

    /// Returns the next block and its encoding, or `nil` if more bytes are needed.
    ///
    /// - Throws: ``BackupError/damaged(_:)`` if the block is corrupt.
    public mutating func next() throws(BackupError) -> (block: Block, bytes: ArraySlice<UInt8>)? {
        let rest = bytes[offset...]
        guard let length = try Block.length(rest), rest.count >= length else { return nil }
        let encoded = ArraySlice(Array(rest.prefix(length)))
        offset += length
        return (try Block.decode(encoded), encoded)
    }
}
