import WiberBase
import WiberPeerProtocol
import WiberShardContext

/// This node's end of a byte stream that travels on the links to and from one peer.
final class Tunnel {
    /// Identifies a tunnel in frames.
    struct Key: Hashable {
        let node: NodeID
        let id: UInt64
        /// Whether this node has opened the tunnel.
        let isOwn: Bool
    }

    enum State {
        case open
        /// The tunnel ends with this turn, and the peer is told.
        case closing
        /// The tunnel ends with this turn, and the peer knows.
        case closed
    }

    let key: Key
    let connection: ConnectionID
    private(set) var state = State.open
    /// Whether a frame has arrived from the other end.
    private(set) var isConfirmed = false
    /// The bytes that were sent and are not acknowledged yet.
    private(set) var bytesInFlight = 0
    /// Whether the tunnel is in the list for the end of the turn.
    var isTouched = false
    /// The writability that the delegate was last told.
    var isWritable = true

    private var queue: [UInt8] = []
    /// The number of bytes at the start of `queue` that were sent.
    private var sentCount = 0
    private var isPausedByPeer = false
    /// The flags and the acknowledgement for the next frame.
    private var next: TunnelFrame
    /// Whether `next` must be sent even without bytes.
    private var owesFrame = false

    init(_ key: Key, connection: ConnectionID) {
        self.key = key
        self.connection = connection
        next = TunnelFrame(tunnel: key.id, isFromOpener: key.isOwn)
        next.opens = key.isOwn
    }

    /// The bytes that were written and are not sent yet.
    var backlog: Int { queue.count - sentCount }

    /// Whether the tunnel has a frame to send as soon as the link allows it.
    var hasOutput: Bool { owesFrame || backlog > 0 && !isPausedByPeer }

    func write(_ bytes: [UInt8]) {
        guard state == .open else { return }
        if queue.isEmpty { queue = bytes } else { queue += bytes }
    }

    func setReading(_ isReading: Bool) {
        next.isPaused = !isReading
        owesFrame = true
    }

    /// Ends the tunnel after the bytes that can be sent in this turn.
    func close() { if state == .open { state = .closing } }

    /// Ends the tunnel without sending further bytes.
    func abort() {
        (queue, sentCount) = ([], 0)
        close()
    }

    /// Applies a frame from the other end, and returns the number of bytes that it acknowledges.
    func receive(_ frame: TunnelFrame) -> Int {
        isConfirmed = true
        isPausedByPeer = frame.isPaused
        next.acknowledged = UInt32(clamping: Int(next.acknowledged) + frame.bytes.count)
        if !frame.bytes.isEmpty { owesFrame = true }
        if frame.closes { state = .closed }
        let acknowledged = min(bytesInFlight, Int(frame.acknowledged))
        bytesInFlight -= acknowledged
        return acknowledged
    }

    /// Returns the next frame to send, if there is one.
    func takeFrame(mayCarryBytes: Bool) -> TunnelFrame? {
        let count = mayCarryBytes && !isPausedByPeer ? min(backlog, TunnelFrame.bytesMax) : 0
        guard state != .closed, count > 0 || owesFrame else { return nil }
        var frame = next
        frame.bytes = Array(queue[sentCount..<sentCount + count])
        sentCount += count
        bytesInFlight += count
        if sentCount > backlog { (queue, sentCount) = (Array(queue[sentCount...]), 0) }
        (next.opens, next.acknowledged, owesFrame) = (false, 0, false)
        return frame
    }
}
