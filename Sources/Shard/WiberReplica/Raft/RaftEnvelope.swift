import WiberBase
import WiberRaft
import WiberTransport

/// An encoded Raft message, preceded by the 64-bit member IDs of its sender and its receiver.
struct RaftEnvelope {
    let sender: NodeID
    let receiver: NodeID
    /// The encoded message.
    ///
    /// It points into the frame, and must not outlive it.
    let message: UnsafeRawBufferPointer

    /// Returns `nil` if `body` is too short.
    init?(_ body: UnsafeRawBufferPointer) {
        var reader = ByteReader(body)
        guard let sender = try? reader.identifier(NodeID.self),
            let receiver = try? reader.identifier(NodeID.self),
            let message = try? reader.slice(reader.remaining)
        else { return nil }
        self.sender = sender
        self.receiver = receiver
        self.message = message
    }
}

extension PeerTransport {
    /// Queues a Raft message in the format of ``RaftEnvelope``, on a link that must be open.
    func send(
        _ message: RaftMessage,
        _ chunks: [Chunk],
        of group: GroupID,
        from sender: NodeID?,
        to receiver: NodeID,
        at index: PeerIndex
    ) {
        FieldWriter.lend { fields in
            fields.put(sender?.rawValue ?? 0)
            fields.put(receiver.rawValue)
            RaftMessageCodec.encode(message, into: &fields)
            sendRaft(group, fields.bytes, chunks, to: index)
        }
    }
}
