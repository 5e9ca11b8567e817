import WiberBase
import WiberWire

/// A connection that another node opened to send us its frames.
final class IncomingLink {
    let address: String
    let since: Instant
    /// The node, once its HELLO was accepted.
    var node: NodeID?
    var reader = FrameReader(firstFrameMax: IncomingLink.helloMax)
    /// Whether the connection is closing, so that its remaining bytes are ignored.
    var isRefused = false

    /// The longest first frame, in bytes, which bounds the memory of an unidentified connection.
    private static let helloMax = 8 << 10

    init(address: String, since: Instant) {
        self.address = address
        self.since = since
    }
}
