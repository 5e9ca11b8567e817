import WiberBase
import WiberLog
import WiberReplica
import WiberShard
import WiberStorage

/// Where the scrubber is.
struct Scrub {
    /// How much one read verifies, about, in bytes.
    static let stepBytes = 256 << 10

    /// The group whose segments are being read; `nil` between two passes.
    var group: GroupID?
    var next = LogIndex.zero
    /// The groups that follow in this pass, the next one last.
    var groupsLeft: [GroupID] = []
    var isReading = false
    /// When the next step may be made.
    var due = Instant.zero
    var passBegan = Instant.zero
}

/// Verifies all segments in the background.
///
/// Reads everything that is in segments, slowly and for ever, so that rot is found while other
/// replicas still have what rotted (docs/invariants.md, "Repair from replicas").
package final class Scrubber {
    private let shard: ShardContext
    private let log: LogScheduler
    private let diskReads: DiskReads
    private let groups: GroupTable

    private var scrub = Scrub()
    private var counters = Counters()

    private struct Counters {
        var scrubPasses: UInt64 = 0
        var scrubbedBytes: UInt64 = 0
    }

    init(_ lower: RepairDependencies) {
        shard = lower.shard
        log = lower.storage.log
        diskReads = lower.storage.diskReads
        groups = lower.replicas.groups
    }

    package func sweep() {
        guard shard.limits.scrubBytesPerSecond > 0, !scrub.isReading, scrub.due <= shard.now,
            shard.now.since(shard.startedAt) >= shard.limits.scrubDelay, !shard.isStopping,
            !log.isBusy
        else { return }
        if scrub.group == nil {
            scrub.passBegan = shard.now
            advanceScrub(after: nil)
        }
        while let group = scrub.group {
            // Retention may be faster.
            scrub.next = max(scrub.next, log.store.firstIndex(group) ?? .zero)
            let plan = log.store.scrubPlan(group, from: scrub.next, byteBudget: Scrub.stepBytes)
            if let plan {
                scrub.isReading = true
                diskReads.read(plan, .trimmable) { [unowned self] chunks in
                    if let chunks { scrubbed(group, chunks) } else { scrubFailed(group) }
                }
                return
            }
            advanceScrub(after: group)
        }
        counters.scrubPasses += 1
        scrub.due = max(shard.now + .seconds(1), scrub.passBegan + shard.limits.scrubInterval)
    }

    /// Goes to the next group in use, by number.
    private func advanceScrub(after group: GroupID?) {
        if group == nil {
            scrub.groupsLeft = groups.filter { $0.raft != nil }.map(\.id).sorted(by: >)
        }
        scrub.next = .zero
        scrub.group = nil
        while scrub.group == nil, let next = scrub.groupsLeft.popLast() {
            if let slot = groups.slotOfGroup[next], groups[slot].raft != nil { scrub.group = next }
        }
    }

    private func scrubbed(_ group: GroupID, _ chunks: [Chunk]) {
        scrub.isReading = false
        guard scrub.group == group else { return }
        let bytes = chunks.reduce(0) { $0 + $1.bytes.count }
        counters.scrubbedBytes += UInt64(bytes)
        scrub.next = max(scrub.next.next, chunks.last?.header.index.next ?? .zero)
        let nanoseconds = UInt64(bytes) * 1_000_000_000 / UInt64(shard.limits.scrubBytesPerSecond)
        scrub.due = shard.now + Instant.Span(nanoseconds: nanoseconds)
    }

    /// Nobody could repair what was found; it is found again in the next pass.
    private func scrubFailed(_ group: GroupID) {
        scrub.isReading = false
        scrub.due = shard.now + .seconds(1)
        guard scrub.group == group else { return }
        if let next = log.store.nextSegment(group, after: scrub.next) {
            scrub.next = next
        } else {
            scrub.next = LogIndex(.max)
        }
    }

    /// Moves on to the next group if the current one is being removed.
    func forget(_ group: GroupID) {
        if scrub.group == group { advanceScrub(after: group) }
    }

    var metrics: [Metric] {
        [
            .counter(
                "wiber_scrubbed_bytes_total",
                "Segment bytes verified by the background scrub.",
                counters.scrubbedBytes
            ),
            .counter(
                "wiber_scrub_passes_total",
                "Completed background scrubs of all segments.",
                counters.scrubPasses
            ),
        ]
    }
}
