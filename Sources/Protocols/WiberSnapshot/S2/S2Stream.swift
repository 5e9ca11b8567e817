import WiberBase

/// The framing of an S2 or Snappy stream, whose integers are little-endian.
///
///     byte  size  field
///     0     1     kind      255 identifier, 0 compressed, 1 uncompressed, 128 ... 254 skipped
///     1     3     length    of the rest
///     4     4     checksum  masked CRC-32C of the decoded bytes; only in kinds 0 and 1
///     8     n     data
struct S2Stream {
    /// The kinds of the frames that Wiber adds, and that nats-server skips
    /// (docs/design/standby.md#following-a-primary).
    enum Extra: Int {
        /// The next bytes of a backup of the topic's delay queue.
        case queue = 0xb7
        /// A block with the remnants that precede the next message.
        case remnants = 0xb8
    }

    /// The most bytes in such a frame.
    static let extraLengthMax = 1 << 20
    /// The frame with which a stream starts.
    static let identifier: [UInt8] = [255, 6, 0, 0] + "S2sTwO".utf8
    private static let snappyIdentifier: [UInt8] = [255, 6, 0, 0] + "sNaPpY".utf8
    /// The longest frame with data, which allows for a block that has grown.
    private static let frameLengthMax = S2Block.lengthMax * 5 / 4

    private var isIdentified = false
    /// The bytes of a skipped frame that have not arrived yet.
    private var skipCount = 0
    private var extra: (kind: Extra, bytes: [UInt8])?

    /// Whether the bytes so far end between two frames.
    var isBetweenFrames: Bool { skipCount == 0 }

    /// Appends a frame with at most ``S2Block/compressedLengthMax`` bytes.
    static func appendFrame(_ data: UnsafeRawBufferPointer, to output: inout [UInt8]) {
        var block: [UInt8] = []
        S2Block.compress(data, into: &block)
        let isSmaller = block.count < data.count
        output.appendInteger(UInt32(4 + min(block.count, data.count)) << 8 | (isSmaller ? 0 : 1))
        output.appendInteger(checksum(data))
        if isSmaller { output += block } else { output += data }
    }

    /// Appends as many frames of Wiber's own as the bytes need.
    static func append(_ kind: Extra, _ bytes: [UInt8], to output: inout [UInt8]) {
        for start in stride(from: 0, to: bytes.count, by: extraLengthMax) {
            let part = bytes[start...].prefix(extraLengthMax)
            output.appendInteger(UInt32(part.count) << 8 | UInt32(kind.rawValue))
            output += part
        }
    }

    /// Returns the last frame if it is one of Wiber's own, and has not been taken yet.
    mutating func takeExtra() -> (kind: Extra, bytes: [UInt8])? { extra.take() }

    /// Reads one frame, or a part of a skipped one, and appends its decoded bytes.
    ///
    /// Nothing changes if the error is ``SnapshotError/incomplete``.
    mutating func read(_ reader: inout ByteReader, into output: inout [UInt8]) throws(SnapshotError)
    {
        guard skipCount == 0 else {
            skipCount -= try reader.take(max(1, min(skipCount, reader.remaining))).count
            return
        }
        var ahead = reader
        let (kind, length) = (try ahead.number(size: 1), try ahead.number(size: 3))
        guard isIdentified, kind != 255 else {
            let frame = try reader.take(Self.identifier.count)
            guard frame.elementsEqual(Self.identifier) || frame.elementsEqual(Self.snappyIdentifier)
            else { throw .corrupt("it is not compressed with S2") }
            isIdentified = true
            return
        }
        reader = ahead
        if let own = Extra(rawValue: kind), length <= Self.extraLengthMax {
            extra = (own, Array(try reader.take(length)))
            return
        }
        guard kind < 128 else {
            skipCount = length
            return
        }
        guard kind <= 1, (4...Self.frameLengthMax).contains(length) else {
            throw .corrupt("invalid S2 frame")
        }
        let (expected, data) = (try reader.fixed(UInt32.self), try reader.take(length - 4))
        let start = output.count
        if kind == 0 { try S2Block.decode(data, into: &output) } else { output += data }
        guard output[start...].withUnsafeBytes(Self.checksum) == expected else {
            throw .corrupt("checksum mismatch")
        }
    }

    private static func checksum(_ data: UnsafeRawBufferPointer) -> UInt32 {
        let sum = CRC32C.checksum(data)
        return (sum >> 15 | sum << 17) &+ 0xa282_ead8
    }
}
