public import WiberBase

/// Joins the parts that arrive on one peer link into large frames.
public struct FrameAssembler: Sendable {
    private var contents: [UInt8] = []
    /// The size that the incomplete frame's contents will have; 0 between two frames.
    private var length = 0
    /// The position of the last part; 0 before the first.
    public private(set) var position: UInt64 = 0

    /// Creates an assembler for a new peer link.
    public init() {}

    /// The bytes of the incomplete frame that have arrived.
    public var byteCount: Int { contents.count }

    /// Takes the next part, and returns the frame if that was its last.
    ///
    /// - Throws: ``CodecError`` if the part does not continue the frame, or its head is invalid.
    public mutating func add(_ part: FramePart, version: UInt8) throws(CodecError) -> Frame? {
        let total = contents.count + part.bytes.count
        guard length == 0 || length == part.length, !part.bytes.isEmpty, total <= part.length,
            part.head.isEmpty == (total < part.length)
        else { throw .invalid(field: "part", value: UInt64(total)) }
        (length, position) = (part.length, part.position)
        contents.reserveCapacity(length)
        contents += part.bytes
        guard total == length else { return nil }
        defer { (contents, length) = ([], 0) }
        var reader = FrameReader()
        reader.version = version
        var frames: [Frame] = []
        guard part.head.withUnsafeBytes({ reader.read($0, into: &frames) }), frames.count == 1,
            reader.pendingByteCount == 0, let frame = frames[0].with(contents: contents)
        else { throw reader.damage ?? .invalid(field: "head", value: UInt64(part.head.count)) }
        return frame
    }
}
