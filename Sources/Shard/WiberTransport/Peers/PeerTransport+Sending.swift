package import WiberBase
package import WiberPeerProtocol
import WiberShardContext

/// Sends frames, and the parts of large ones (docs/design/write-ahead-log.md#large-messages).
extension PeerTransport {
    /// Queues a frame for the end of the turn, or drops it if the link is idle.
    ///
    /// Frames arrive in order, except that a large frame is overtaken by those outside its `flow`.
    /// A large frame without a flow is dropped if too many wait, so its receiver must ask again.
    package func send(_ frame: Frame, to index: PeerIndex, in flow: FrameFlow? = nil) {
        let peer = peers[index]
        guard peer.linkConnection != nil else { return }
        if let contents = frame.contents, contents.count > shard.limits.wholeFrameBytes,
            let head = frame.with(contents: [])
        {
            guard contents.count <= FramePart.lengthMax else { return dropOversized(for: peer) }
            let isWanted = peer.large.hasSpace(for: contents.count) && !peer.large.repeats(frame)
            if flow != nil || isWanted { sendLarge(head, [contents], to: peer, in: flow) }
        } else if let flow, peer.large.holds(flow) {
            peer.large.follow(with: frame, in: flow)
        } else {
            write(frame, to: peer)
        }
    }

    /// Queues a Raft message with its chunks.
    ///
    /// The caller must check that the link is open.
    package func sendRaft(
        _ group: GroupID,
        _ message: UnsafeRawBufferPointer,
        _ chunks: [Chunk],
        to index: PeerIndex
    ) {
        let peer = peers[index]
        let length = chunks.indices.reduce(0) { $0 + chunks[$1].bytes.count }
        guard length == 0 || length <= shard.limits.wholeFrameBytes else {
            let contents = [Array(message)] + chunks.map(\.bytes)
            return sendLarge(.raft(group, []), contents, to: peer, in: .group(group))
        }
        guard !peer.large.holds(.group(group)) else {
            let contents = chunks.reduce(into: Array(message)) { $0 += $1.bytes }
            return peer.large.follow(with: .raft(group, contents), in: .group(group))
        }
        peer.output.writeRaft(group, message, chunks, stamp: shard.clock.tick())
        counters.framesSent += 1
    }

    /// Sends a frame on every open link.
    package func broadcast(_ frame: Frame) {
        for index in peers.indices where peers[index].openLink != nil {
            send(frame, to: index)
        }
    }

    /// Emits the queued frames, with one write for each peer.
    package func flush() {
        for peer in peers where !peer.output.bytes.isEmpty {
            guard let connection = peer.linkConnection else { continue }
            let bytes = peer.output.take()
            counters.bytesSent += UInt64(bytes.count)
            shard.emit(.write(connection, bytes))
        }
    }

    /// Sends the next parts to a node that has acknowledged earlier ones.
    package func receivePartsReceived(_ position: UInt64, from node: NodeID) {
        guard let index = peers.index(of: node) else { return }
        peers[index].large.acknowledge(position)
        peers.noteTransfer(lasting: peers[index].large.wait)
        if sendParts(to: peers[index]) { delegate?.largeFrameSent(to: index) }
    }

    /// Acknowledges the parts that have arrived from a peer, if the link to it is open.
    func acknowledgeParts(of index: PeerIndex) {
        guard peers[index].openLink != nil,
            let position = peers[index].incoming.flatMap({ incoming[$0]?.parts.position }),
            position > 0
        else { return }
        write(.partsReceived(position), to: peers[index])
    }

    private func sendLarge(_ head: Frame, _ contents: [[UInt8]], to peer: Peer, in flow: FrameFlow?)
    {
        peer.large.append(head, contents, in: flow)
        counters.largeFramesSent += 1
        // If earlier frames wait, the window is full, so no sender can be waiting for this result.
        _ = sendParts(to: peer)
    }

    private func sendParts(to peer: Peer) -> Bool {
        peer.large.send(version: peer.wireVersion) { write($0, to: peer) }
    }

    private func write(_ frame: Frame, to peer: Peer) {
        let fits = peer.output.write(frame, stamp: shard.clock.tick())
        guard fits else { return dropOversized(for: peer) }
        counters.framesSent += 1
    }

    /// Every sender bounds its frames, but if one fails to, a lost frame is better than a crash.
    private func dropOversized(for peer: Peer) {
        countBadFrame()
        let node = ("node", peer.address.name)
        shard.trace(.warning, "frame dropped: it is too long for a peer link", [node])
    }
}
