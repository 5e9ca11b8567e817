import WiberBase
import WiberLog
import WiberReplica
import WiberShardContext
import WiberStorage

/// Verifies all segments in the background, continuously and at a limited rate.
///
/// The scrub finds bit rot while other replicas still have intact copies
/// (docs/design/repair.md#repair-from-replicas). It only reads: a read that finds damage starts the
/// repair.
package final class Scrubber {
    private let shard: ShardContext
    private let log: LogScheduler
    private let diskReads: DiskReads
    private let groups: GroupTable
    private let checkpoints: TopicCheckpoints

    /// The approximate size of one read, in bytes.
    private static let stepBytes = 256 << 10

    /// The group whose segments are being read, or `nil` between passes.
    private var currentGroup: GroupID?
    /// The next entry of ``currentGroup`` to verify.
    private var nextIndex = LogIndex.zero
    /// The groups that remain in this pass, in reverse order.
    private var groupsLeft: [GroupID] = []
    private var isReading = false
    /// The earliest time for the next read.
    private var due = Instant.zero
    private var passBegan = Instant.zero
    private var counters = Counters()

    private struct Counters {
        var passes: UInt64 = 0
        var bytes: UInt64 = 0
    }

    init(_ lower: RepairDependencies) {
        shard = lower.shard
        log = lower.storage.log
        diskReads = lower.storage.diskReads
        groups = lower.replicas.groups
        checkpoints = lower.replicas.lifecycle.checkpoints
    }

    /// Starts the next read, if one is due and the disk is not busy.
    package func sweep() {
        guard shard.limits.scrubBytesPerSecond > 0, !isReading, due <= shard.now,
            shard.now.since(shard.startedAt) >= shard.limits.scrubDelay, !shard.isStopping,
            !log.isBusy
        else { return }
        if currentGroup == nil {
            passBegan = shard.now
            moveToNextGroup(after: nil)
        }
        while let group = currentGroup {
            // Retention may have overtaken the scrub.
            nextIndex = max(nextIndex, log.groups.firstIndex(group) ?? .zero)
            let plan = log.groups.scrubPlan(group, from: nextIndex, byteBudget: Self.stepBytes)
            if let plan {
                isReading = true
                diskReads.read(plan, .trimmable) { [unowned self] chunks in
                    if let chunks { finishRead(group, chunks) } else { readFailed(group) }
                }
                return
            }
            if let slot = groups.slotOfGroup[group] { checkpoints.verify(slot) }
            moveToNextGroup(after: group)
        }
        counters.passes += 1
        due = max(shard.now + .seconds(1), passBegan + shard.limits.scrubInterval)
    }

    /// Moves on to the next group if the current one is being removed.
    func forget(_ group: GroupID) {
        if currentGroup == group { moveToNextGroup(after: group) }
    }

    /// Selects the next active replica in order of group ID.
    ///
    /// `nil` starts a new pass.
    private func moveToNextGroup(after group: GroupID?) {
        if group == nil {
            groupsLeft = groups.filter { $0.raft != nil }.map(\.id).sorted(by: >)
        }
        nextIndex = .zero
        currentGroup = nil
        while currentGroup == nil, let next = groupsLeft.popLast() {
            if let slot = groups.slotOfGroup[next], groups[slot].raft != nil { currentGroup = next }
        }
    }

    private func finishRead(_ group: GroupID, _ chunks: [Chunk]) {
        isReading = false
        guard currentGroup == group else { return }
        let bytes = chunks.reduce(0) { $0 + $1.bytes.count }
        counters.bytes += UInt64(bytes)
        nextIndex = max(nextIndex.next, chunks.last?.header.index.next ?? .zero)
        let nanoseconds = UInt64(bytes) * 1_000_000_000 / UInt64(shard.limits.scrubBytesPerSecond)
        due = shard.now + Instant.Span(nanoseconds: nanoseconds)
    }

    /// Skips the rest of a segment that could not be repaired.
    ///
    /// The next pass tries again.
    private func readFailed(_ group: GroupID) {
        isReading = false
        due = shard.now + .seconds(1)
        guard currentGroup == group else { return }
        if let next = log.groups.nextSegment(group, after: nextIndex) {
            nextIndex = next
        } else {
            nextIndex = LogIndex(.max)
        }
    }

    var metrics: [Metric] {
        [
            .counter(
                "wiber_scrubbed_bytes_total",
                "Segment bytes verified by the background scrub.",
                counters.bytes
            ),
            .counter(
                "wiber_scrub_passes_total",
                "Completed background scrubs of all segments.",
                counters.passes
            ),
        ]
    }
}
