import WiberBase
import WiberLog
import WiberStorage
import WiberTopic

/// Finds a topic's last message at activation, because the replay may start after it.
extension ReplicaLifecycle {
    /// The size of one read in the search for an announcement, in bytes.
    private static let searchBytes = 64 << 10

    /// Restores ``Group/lastMessage``, and the ID of that message if the log has its body.
    func findLastMessage(_ slot: GroupSlot) {
        let group = groups[slot]
        let next = group.topic.appliedNextSequence
        guard group.id != .meta, next > Sequence(1) else { return }
        group.lastMessage = nil
        // After a restore, the last sequences may have no message.
        for sequence in [next.previous, group.topic.start(ofNewest: 1)] {
            guard group.lastMessage == nil, let chunk = chunk(holding: sequence, slot) else {
                continue
            }
            group.topic.findLastID(in: chunk)
            group.lastMessage = LastMessage(of: chunk)
        }
        if group.lastMessage == nil, let range = group.topic.archive.last {
            let sequence = range.sequences.upperBound.previous
            group.lastMessage = LastMessage(sequence: sequence, time: range.lastTime)
        }
        guard case .belowStart(let start) = log.groups.index(group.id, of: .zero),
            group.lastMessage?.sequence ?? .zero < start,
            log.groups.firstIndex(group.id) ?? .zero > LogIndex(1)
        else { return }
        findAnnouncement(slot)
    }

    /// Reads the chunk with a sequence, and prefers the original one, which has its digest.
    private func chunk(holding sequence: Sequence, _ slot: GroupSlot) -> Chunk? {
        func read(_ plan: ReadPlan) -> Chunk? {
            (try? log.readBlocking(plan))?.first { $0.header.nextSequence > sequence }
        }
        let id = groups[slot].id
        // A relocation hides a deleted message from `locate`, although its segment may still exist.
        switch log.groups.index(id, of: sequence, byteBudget: 1) {
        case .memory(let index) where index <= groups[slot].applied:
            return log.groups.chunk(id, at: index)
        case .segment(let plan): if let chunk = read(plan) { return chunk }
        case .memory, .belowStart, .beyondEnd: break
        }
        switch groups.locate(of: sequence, slot) {
        case .chunk(let chunk): return chunk
        case .plan(let plan): return read(plan)
        case .gap, .end: return nil
        }
    }

    /// Reads from the start of the log, until an entry describes the last message.
    ///
    /// Such an entry has let the replica delete the message's segment, so it is near the start.
    private func findAnnouncement(_ slot: GroupSlot) {
        let group = groups[slot]
        var index = max(log.groups.firstIndex(group.id) ?? .zero, group.skippedTo)
        var budget = 2 * log.groups.segmentSize
        while index <= group.applied, budget > 0 {
            let chunks = readHeaders(group.id, from: index).filter {
                $0.header.index >= index && $0.header.index <= group.applied
            }
            guard let end = chunks.last else { return }
            for chunk in chunks {
                budget -= Int(chunk.header.length)
                guard let last = LastMessage(of: chunk) ?? TrimAnnouncement(chunk)?.lastMessage
                else { continue }
                group.noteLastMessage(in: chunk)
                if last.sequence >= group.topic.appliedNextSequence.previous { return }
            }
            index = end.header.index.next
        }
    }

    /// Reads the next entries without their bodies, or none if they are damaged.
    private func readHeaders(_ id: GroupID, from index: LogIndex) -> [Chunk] {
        if let chunk = log.groups.chunk(id, at: index) { return [chunk] }
        guard var plan = log.groups.plan(id, from: index, byteBudget: Self.searchBytes) else {
            return []
        }
        plan.bodiesFrom = LogIndex(.max)
        return (try? log.readBlocking(plan)) ?? []
    }
}
