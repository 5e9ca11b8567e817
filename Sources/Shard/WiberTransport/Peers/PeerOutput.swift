import WiberBase
import WiberPeerProtocol

/// The encoded frames that go to one peer at the end of the turn.
struct PeerOutput {
    /// The protocol version that both nodes use for their frames.
    var version: UInt8
    private(set) var bytes: [UInt8] = []
    /// The sequence number of the last frame.
    private var sequence: UInt32 = 0
    /// The first capacity of a turn's buffer, which follows recent turns so that it rarely grows.
    private var capacity = 256

    init(version: UInt8) { self.version = version }

    /// Adds a frame, or returns `false` if it is longer than a receiver accepts.
    mutating func write(_ frame: Frame, stamp: LogicalTime) -> Bool {
        if bytes.isEmpty { bytes.reserveCapacity(capacity) }
        let next = sequence &+ 1
        guard FrameWriter.write(frame, sequence: next, version: version, stamp: stamp, into: &bytes)
        else { return false }
        sequence = next
        return true
    }

    /// Adds a Raft message and its chunks as one frame.
    mutating func writeRaft(
        _ group: GroupID,
        _ message: UnsafeRawBufferPointer,
        _ chunks: [Chunk],
        stamp: LogicalTime
    ) {
        if bytes.isEmpty { bytes.reserveCapacity(capacity) }
        sequence &+= 1
        FrameWriter.writeRaft(
            group: group,
            message: message,
            chunks: chunks,
            sequence: sequence,
            version: version,
            stamp: stamp,
            into: &bytes
        )
    }

    /// Removes and returns the frames.
    mutating func take() -> [UInt8] {
        capacity = min(max(256, bytes.count * 3 / 2, capacity * 7 / 8), 64 << 10)
        defer { removeAll() }
        return bytes
    }

    mutating func removeAll() { bytes = [] }
}
