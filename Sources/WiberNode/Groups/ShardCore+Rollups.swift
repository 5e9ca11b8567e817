import WiberBase
import WiberLog
import WiberTopic

/// Rollups that take more along than one chunk can name, and whose leader went before it had named all.
extension ShardCore {
    /// Looks at the next chunk that may have one, as the leader.
    func sweepRollups(_ slot: Int) {
        guard groups[slot].isLeader, !groups[slot].isReadingRollups,
            let next = groups[slot].topic.rollupsNeed()
        else { return }
        switch place(of: next, slot) {
        case .chunk(let chunk): finishRollups(in: [chunk], slot)
        case .plan(let plan):
            groups[slot].isReadingRollups = true
            startRead(plan, for: .rollups(groups[slot].id, next))
        case .gap(let first): groups[slot].topic.skipRollups(to: max(first, next.next))
        case .end: return
        }
    }

    /// The chunks from a message on were read, or could not be.
    func finishRollupRead(_ group: GroupID, _ sequence: Sequence, _ chunks: [Chunk]) {
        guard let slot = slotOfGroup[group] else { return }
        groups[slot].isReadingRollups = false
        guard groups[slot].isLeader, groups[slot].topic.rollupsNeed() == sequence else { return }
        finishRollups(in: chunks, slot)
    }

    private func finishRollups(in chunks: [Chunk], _ slot: Int) {
        for chunk in chunks {
            groups[slot].topic.finishRollups(in: chunk) { body in
                body.headers.flatMap { try? PublishHeaders.rollup($0) } == .subject
            }
            wake(slot)
        }
    }
}
