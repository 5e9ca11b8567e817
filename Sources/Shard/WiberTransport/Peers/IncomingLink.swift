import WiberBase
import WiberPeerProtocol

/// A connection that another node has opened to send its frames to this node.
final class IncomingLink {
    /// The longest first frame, in bytes, which bounds the memory of an unidentified connection.
    static let helloLengthMax = 4 << 10

    let address: String
    let since: Instant
    /// The sender; `nil` until its HELLO is accepted.
    var node: NodeID?
    /// The node ID in the sender's verified certificate; `nil` without TLS.
    var certifiedName: String?
    var reader = FrameReader(firstFrameMax: IncomingLink.helloLengthMax)
    var parts = FrameAssembler()
    /// When the first part of the current large frame arrived.
    var partsSince = Instant.zero
    /// Whether the connection is closing, so that its remaining bytes are ignored.
    var isRefused = false

    init(address: String, since: Instant) {
        self.address = address
        self.since = since
    }
}
