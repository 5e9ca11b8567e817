import WiberBackup
import WiberBase
import WiberConsumer
import WiberLog
import WiberReplica
import WiberShardContext
import WiberStorage
import WiberTopic

/// Repeats a primary's erasures and logs the mark, after the last page of an outline
/// (docs/design/standby.md#reconciliation).
final class OutlineFinisher {
    /// The facts that only the first page has.
    private struct Head {
        let end: Sequence
        let erasures: ErasureList
        /// The erasures that this topic has yet to log; `nil` before the last page.
        var walk: ErasureWalk?
    }

    /// The maximum number of erasures that one turn logs.
    private static let erasuresPerTurn = 4_096

    private let lower: BrokerDependencies
    private let groups: GroupTable
    private let consumerLog: ConsumerLog
    private let retention: Retention

    private var heads: [GroupSlot: Head] = [:]

    init(_ lower: BrokerDependencies, _ consumerLog: ConsumerLog, _ retention: Retention) {
        self.lower = lower
        self.consumerLog = consumerLog
        self.retention = retention
        groups = lower.replicas.groups
    }

    /// Notes a page before it is logged, and returns `false` if this node lacks the first one.
    ///
    /// - Precondition: ``ConsumerLog/mayAppend(_:)``, and no chunk is open.
    func begin(_ page: OutlineBlock, positions: CopyPositions?, _ slot: GroupSlot) -> Bool {
        guard groups[slot].configuration.isSupervised else {
            reset(slot)
            return true
        }
        guard page.configuration != nil else { return heads[slot] != nil }
        let end = page.sequences.upperBound
        heads[slot] = Head(end: end, erasures: ErasureList(positions ?? CopyPositions()))
        // A late page of an earlier supervisor takes the positions back.
        if end < mark(of: page, slot) ?? .zero { logMark(end, of: page, slot) }
        return true
    }

    /// Ends a page whose deletions are in the log, under the same precondition.
    ///
    /// - Returns: `false` if erasures are left, for which a later turn must call it again.
    func finish(_ page: OutlineBlock, _ slot: GroupSlot) -> Bool {
        // The primary's erasures never reach a saved topic, so no shared message may stay in its files.
        if let end = groups[slot].configuration.successor?.fork.end,
            end == page.sequences.lowerBound
        {
            var walk = ErasureWalk([end.previous..<end])
            advance(&walk, slot)
        }
        guard page.nextRemoved == .zero, page.consumers?.end.isEmpty != false,
            var head = heads.removeValue(forKey: slot)
        else { return true }
        let own = ErasureList(consumerLog.appendedPositions(slot))
        var walk = head.walk ?? ErasureWalk(own.missing(from: head.erasures))
        advance(&walk, slot)
        // The list follows the erasures, so that the next leader repeats an unfinished walk.
        guard walk.isDone, groups.withTopic(slot, { $0.removalQueueCount }) == 0 else {
            head.walk = walk
            heads[slot] = head
            return false
        }
        for (key, position) in own.changes(to: head.erasures) {
            consumerLog.append(position, for: key, slot)
        }
        if mark(of: page, slot) != head.end, needsMark(slot) { logMark(head.end, of: page, slot) }
        return true
    }

    func reset(_ slot: GroupSlot) { if !heads.isEmpty { heads[slot] = nil } }

    // MARK: Marks

    /// Returns whether a promotion reads the topic's last messages.
    private func needsMark(_ slot: GroupSlot) -> Bool {
        guard let topic = groups[slot].configuration.storedSettings else { return false }
        return topic.copiesMessages && !topic.isMirror || topic.firesTimers || topic.allowsRollup
            || topic.stream.allowsAtomicBatches
            || consumerLog.consumers(slot)?.hasDeadLetterTopics == true
    }

    private func mark(of page: OutlineBlock, _ slot: GroupSlot) -> Sequence? {
        OutlineMark.end(in: consumerLog.appendedPositions(slot), of: page.identity)
    }

    private func logMark(_ end: Sequence, of page: OutlineBlock, _ slot: GroupSlot) {
        consumerLog.append(
            OutlineMark.position(at: end, of: page.identity),
            for: OutlineMark.key,
            slot
        )
    }

    // MARK: Erasures

    /// Logs the next erasures of messages that are already deleted.
    private func advance(_ walk: inout ErasureWalk, _ slot: GroupSlot) {
        let found = walk.next(most: Self.erasuresPerTurn, of: groups[slot].topic) { range in
            lower.storage.log.groups.closedSegments(
                groups[slot].id,
                from: range.lowerBound,
                to: range.upperBound
            ).flatMap { [$0.baseSequence, $0.nextSequence] }
        }
        lower.shard.work.charge(steps: 32 * found.count)
        for sequence in found { lower.topics[slot].erase(sequence, length: 0) }
        retention.logRemovals(slot)
    }
}
