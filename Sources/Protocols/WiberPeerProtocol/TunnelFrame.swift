import WiberBase

/// A piece of a byte stream between two nodes, which carries a relayed read
/// (docs/design/security.md#peers-and-tunnels).
///
///     byte  size  field
///     0     8     tunnel        chosen by the node that opens the tunnel
///     8     1     flags         1 from the opener, 2 opens, 4 closes, 8 paused
///     9     4     acknowledged  bytes received since the sender's previous frame
///     13    4+n   bytes         length u32: 0 ... bytesMax
public struct TunnelFrame: Sendable, Equatable {
    /// The maximum size of ``bytes``.
    public static let bytesMax = 64 << 10

    /// The tunnel's ID, which is unique among the tunnels of its opener.
    public var tunnel: UInt64
    /// Whether the sender has opened the tunnel.
    public var isFromOpener: Bool
    /// Whether this is the tunnel's first frame.
    public var opens = false
    /// Whether the tunnel ends after ``bytes``, in both directions.
    public var closes = false
    /// Whether the receiver must send no bytes until a frame arrives without this flag.
    public var isPaused = false
    /// The number of bytes that the sender has received since its previous frame.
    public var acknowledged: UInt32 = 0
    /// The next bytes of the stream.
    public var bytes: [UInt8] = []

    /// Creates a frame without bytes.
    public init(tunnel: UInt64, isFromOpener: Bool) {
        self.tunnel = tunnel
        self.isFromOpener = isFromOpener
    }

    func encode(into out: inout [UInt8]) {
        out.appendInteger(tunnel)
        var flags: UInt8 = isFromOpener ? 1 : 0
        if opens { flags |= 2 }
        if closes { flags |= 4 }
        if isPaused { flags |= 8 }
        out.append(flags)
        out.appendInteger(acknowledged)
        out.appendBlob(bytes)
    }

    static func decode(_ reader: inout ByteReader) throws(CodecError) -> TunnelFrame {
        let tunnel = try reader.integer(UInt64.self)
        let flags = try reader.integer(UInt8.self)
        guard flags < 16 else { throw .invalid(field: "flags", value: UInt64(flags)) }
        var frame = TunnelFrame(tunnel: tunnel, isFromOpener: flags & 1 != 0)
        frame.opens = flags & 2 != 0
        frame.closes = flags & 4 != 0
        frame.isPaused = flags & 8 != 0
        frame.acknowledged = try reader.integer()
        frame.bytes = try reader.blob(limit: bytesMax)
        return frame
    }
}
