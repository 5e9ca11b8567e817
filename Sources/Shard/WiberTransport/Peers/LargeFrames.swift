import WiberBase
import WiberPeerProtocol
import WiberShardContext

/// The large frames that wait for one peer, and the frames that must not overtake them.
///
/// Large frames are sent one after another, in parts. Only a window of parts is unacknowledged, so
/// a heartbeat never waits behind more than that (docs/design/write-ahead-log.md#large-messages).
final class LargeFrames {
    /// The memory that a waiting frame uses besides its contents, in bytes.
    private static let overhead = 128

    private final class Entry {
        /// The frame without its contents.
        let head: Frame
        let flow: FrameFlow?
        let length: Int
        let since: Instant
        /// The contents that are not sent yet, which share the memory of the log's chunks.
        var unsent: [ArraySlice<UInt8>]
        /// The later frames of the flow that precede its next large frame.
        var followers: [Frame] = []
        var byteCount: Int

        init(_ head: Frame, _ contents: [[UInt8]], _ flow: FrameFlow?, since: Instant) {
            self.head = head
            self.flow = flow
            self.since = since
            unsent = contents.filter { !$0.isEmpty }.map { $0[...] }
            length = contents.reduce(0) { $0 + $1.count }
            byteCount = length
        }
    }

    private let shard: ShardContext
    private var entries: [Entry] = []
    /// The last entry of each flow.
    private var newest: [FrameFlow: Entry] = [:]
    private var sent: UInt64 = 0
    private var acknowledged: UInt64 = 0
    private var movedAt = Instant.zero
    /// The memory that the waiting frames hold, in bytes.
    private(set) var byteCount = 0

    init(_ shard: ShardContext) { self.shard = shard }

    var isEmpty: Bool { entries.isEmpty }

    /// Whether a frame with contents of this size can be added without exceeding the limit by more
    /// than its own size.
    func hasSpace(for length: Int) -> Bool {
        byteCount < shard.limits.largeFrameBytes || length <= shard.limits.wholeFrameBytes
    }

    /// Whether the peer has acknowledged a part in the last two seconds.
    var isMoving: Bool { shard.now.since(movedAt) < .seconds(2) }

    /// How long the frame that is being sent has waited.
    var wait: Instant.Span { shard.now.since(entries.first?.since ?? shard.now) }

    /// Whether the next frame of a flow would have to wait.
    func holds(_ flow: FrameFlow) -> Bool { !isEmpty && newest[flow] != nil }

    /// Whether a snapshot or a repair reply for a group waits.
    func repairs(_ group: GroupID) -> Bool { entries.contains { $0.head.repairedGroup == group } }

    /// Whether `frame` is a snapshot or a repair reply, and probably the same as one that waits.
    func repeats(_ frame: Frame) -> Bool { frame.repairedGroup.map(repairs) ?? false }

    /// Queues a large frame, whose contents are the concatenation of `contents`.
    func append(_ head: Frame, _ contents: [[UInt8]], in flow: FrameFlow?) {
        let entry = Entry(head, contents, flow, since: shard.now)
        entries.append(entry)
        if let flow { newest[flow] = entry }
        byteCount += entry.byteCount
    }

    /// Queues a frame behind the last large frame of a flow that this queue ``holds(_:)``.
    func follow(with frame: Frame, in flow: FrameFlow) {
        guard let entry = newest[flow] else { return }
        let bytes = Self.overhead + (frame.contents?.count ?? 0)
        entry.followers.append(frame)
        entry.byteCount += bytes
        byteCount += bytes
    }

    /// Opens the window, and ignores an acknowledgement for an earlier link or process.
    func acknowledge(_ position: UInt64) {
        guard position > acknowledged, position <= sent else { return }
        (acknowledged, movedAt) = (position, shard.now)
    }

    /// Passes the frames that the window allows to `write`, and returns whether any frame ended.
    func send(version: UInt8, _ write: (Frame) -> Void) -> Bool {
        let count = entries.count
        while let entry = entries.first, sent - acknowledged < shard.limits.partWindowBytes {
            let bytes = Array(entry.unsent[0].prefix(shard.limits.partBytes))
            entry.unsent[0].removeFirst(bytes.count)
            if entry.unsent[0].isEmpty { entry.unsent.removeFirst() }
            sent += UInt64(bytes.count)
            var part = FramePart(position: sent, length: entry.length, bytes: bytes)
            guard entry.unsent.isEmpty else {
                write(.part(part))
                continue
            }
            FrameWriter.write(entry.head, sequence: 0, version: version, into: &part.head)
            write(.part(part))
            for frame in entry.followers { write(frame) }
            entries.removeFirst()
            byteCount -= entry.byteCount
            if let flow = entry.flow, newest[flow] === entry { newest[flow] = nil }
        }
        return entries.count < count
    }

    /// Drops everything, because the link has ended.
    func removeAll() { (entries, newest, byteCount, acknowledged) = ([], [:], 0, sent) }
}

extension Frame {
    fileprivate var repairedGroup: GroupID? {
        if case .repairReply(let reply) = self { return reply.group }
        if case .installSnapshot(let snapshot) = self { return snapshot.group }
        return nil
    }
}
