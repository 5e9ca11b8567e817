import WiberBase
import WiberLog
import WiberTopic

/// The first message from a time on: chunks know when they begin, and the message is looked for in them.
extension ShardCore {
    /// How many chunks are looked through at a time.
    private static let chunksAtOnce = 64

    /// Goes on from where the last chunk ended.
    func continueRead(_ id: UInt64, since start: Timestamp, _ slot: Int) {
        for _ in 0..<Self.chunksAtOnce {
            guard let read = messageReads[id] else { return }
            switch read.next.map({ place(of: $0, slot, byteBudget: 1) }) ?? place(at: start, slot) {
            case .chunk(let chunk): if look(for: id, since: start, in: [chunk], slot) { return }
            case .plan(let plan):
                messageReads[id]?.reading = Sequence(.max)
                startRead(plan, for: .message(id))
                return
            case .gap(let next): messageReads[id]?.next = next
            case .end:
                let name = groups[slot].configuration.name
                let text = "Topic \(name) has no message at or after \(start.rfc3339)."
                return endMessageRead(id, .missing(text))
            }
        }
        nextSweep = time.now
    }

    /// Chunks were read from disk, or could not be.
    func finishRead(_ id: UInt64, since start: Timestamp, _ chunks: [Chunk]) {
        messageReads[id]?.reading = nil
        guard let read = messageReads[id], let slot = slot(for: read) else { return }
        guard !chunks.isEmpty else { return endMessageRead(id, .late(Self.messageUnread)) }
        if !look(for: id, since: start, in: chunks, slot) { continueRead(id, since: start, slot) }
    }

    /// Whether the message is in one of some chunks, and has been delivered.
    private func look(
        for id: UInt64,
        since start: Timestamp,
        in chunks: [Chunk],
        _ slot: Int
    ) -> Bool {
        for chunk in chunks where chunk.header.index <= groups[slot].applied {
            var found: Sequence?
            chunk.forEachMessage(since: start) { message in
                guard !groups[slot].topic.isRemoved(message.sequence) else { return true }
                found = message.sequence
                return false
            }
            if let found {
                deliver(id, found, [chunk], slot)
                return true
            }
            messageReads[id]?.next = chunk.header.nextSequence
        }
        return false
    }

    private func place(at start: Timestamp, _ slot: Int) -> MessagePlace {
        let id = groups[slot].id
        switch store.index(id, at: start, byteBudget: 1) {
        case .memory(let index):
            guard index <= groups[slot].applied, let chunk = store.chunk(id, at: index) else {
                return .end
            }
            return .chunk(chunk)
        case .segment(let plan): return .plan(plan)
        case .belowStart(let first): return .gap(next: first)
        case .beyondEnd: return .end
        }
    }
}
