import WiberBase
import WiberCluster
import WiberLog
import WiberPeerProtocol
import WiberReplica
import WiberShardContext
import WiberStorage
import WiberTopic
import WiberTransport

/// Decides when a leader frees the dead entries of a topic early
/// (docs/design/disk-space.md#freeing-space-early).
///
/// A busy topic with enough space waits until its segments are full, which costs least. A topic at
/// rest, or one that nears a limit, has its newest segment closed and its live entries relocated.
final class ReclaimPolicy: TopicComponent {
    /// A decision to free space now.
    struct Goal {
        /// The size of the log without its dead entries, in bytes.
        let liveBytes: UInt64
        /// The least that is worth freeing, in bytes.
        let gain: UInt64
        /// Whether a limit is near, so that the steps must follow each other quickly.
        let isUrgent: Bool
    }

    /// The fraction of a full segment that is worth freeing on a disk that lacks space.
    private static let fullDiskDivisor = 64
    /// The fraction of a full segment that ready jobs may share with departing ones on such a disk.
    private static let mixedDivisor = 16
    /// The least that is worth freeing in an account or on a disk that lacks space, in bytes.
    private static let urgentBytesMin: UInt64 = 16 << 10
    /// The time without a new or deleted message after which a replica stops waiting for its leader.
    private static let leaderPatience = Instant.Span.seconds(20)

    private let shard: ShardContext
    private let log: LogScheduler
    private let disk: DiskHealth
    private let peers: PeerTable
    private let groups: GroupTable
    private let usage: DiskUsage
    private let quotas: AccountQuotas

    /// The growth of each topic that has enough to free, but may not be at rest, by slot.
    private var watches: [GroupSlot: Watch] = [:]

    private struct Watch {
        let since: Instant
        /// The group's `proposedBytes` at that time.
        let proposedBytes: UInt64
        /// Whether the log has hardly grown in the period before.
        let isAtRest: Bool
    }

    /// The last seen messages of each local replica whose segments have deleted bodies, by slot.
    private var standstills: [GroupSlot: Standstill] = [:]

    private struct Standstill {
        let since: Instant
        let nextSequence: Sequence
        let liveMessages: UInt64
    }

    private var settings: CleanupSettings { shard.configuration.cleanup }

    init(_ lower: BrokerDependencies) {
        shard = lower.shard
        log = lower.storage.log
        disk = lower.storage.disk
        peers = lower.transport.peers
        groups = lower.replicas.groups
        usage = lower.cluster.diskUsage
        quotas = lower.cluster.quotas
    }

    /// Returns what the leader should free now, or `nil` if the topic can wait.
    func goal(_ slot: GroupSlot) -> Goal? {
        let isPressed = quotas.space(slot)?.isPressed == true
        var least = settings.reclaimBytesMin
        // The remains of many small topics add up.
        if isPressed || disk.lacksSpace { least = min(least, Self.urgentBytesMin) }
        if lacksSpace(slot) {
            least = min(least, UInt64(log.groups.segmentSize / Self.fullDiskDivisor))
        }
        let reclaimable = usage.local(slot).reclaimable
        guard reclaimable >= least else { return endWatch(slot) }

        let live = usage.liveLogBytes(slot)
        let gain = least &+ (isPressed ? live / 2 : live)
        guard reclaimable >= gain else { return endWatch(slot) }
        let isUrgent = isPressed || isTight(slot)
        guard isUrgent || isAtRest(slot, liveBytes: live) else { return nil }
        return Goal(liveBytes: live, gain: gain, isUrgent: isUrgent)
    }

    /// Notes a topic's messages, and returns whether this replica must free dead bodies itself.
    ///
    /// A leader measures only its own files. If it has compacted or compressed them, it may never
    /// see a reason to free segments that are much larger on another replica.
    func watchUnfreed(_ slot: GroupSlot) -> Bool {
        guard groups.mayRelocate(slot) else { return false }
        let (next, live) = groups.withTopic(slot) { ($0.appliedNextSequence, $0.liveMessages) }
        guard let last = standstills[slot], last.nextSequence == next, last.liveMessages == live
        else {
            standstills[slot] = Standstill(since: shard.now, nextSequence: next, liveMessages: live)
            return false
        }
        guard shard.now.since(last.since) >= Self.leaderPatience else { return false }
        return usage.local(slot).reclaimable >= settings.reclaimBytesMin &+ usage.liveLogBytes(slot)
    }

    /// Returns whether a replica has enough dead entries that its closed segments should go soon.
    func hasMuchToFree(_ slot: GroupSlot) -> Bool {
        usage.local(slot).reclaimable >= settings.reclaimBytesMin
    }

    /// Returns whether a topic's account or a disk of its replicas nears a limit.
    func isShortOfSpace(_ slot: GroupSlot) -> Bool {
        isTight(slot) || quotas.space(slot)?.isPressed == true
    }

    /// Returns whether a topic's account takes so much space that its publishers may have to wait.
    func isOverrun(_ slot: GroupSlot) -> Bool { quotas.space(slot)?.isOverrun == true }

    /// Makes new messages wait if they arrive faster than space is freed, and returns whether it has.
    ///
    /// The topic is then marked as dirty later.
    func holdIfOverrun(_ slot: GroupSlot) -> Bool {
        guard shard.tenancy.isEnabled, isOverrun(slot),
            usage.local(slot).reclaimable >= 2
                &* (usage.liveLogBytes(slot) &+ settings.reclaimBytesMin)
        else { return false }
        groups.markActive(slot)
        groups.retryLater(slot)
        return true
    }

    /// Returns whether a full disk would store moving jobs in a segment with jobs that stay longer.
    ///
    /// That segment could then not be freed when they are gone
    /// (docs/design/jobs.md#limits-on-moves).
    func wouldMixJobs(_ slot: GroupSlot) -> Bool {
        guard disk.lacksSpace else { return false }
        guard !hasOpenDelayedJobs(slot) else { return true }
        let start = log.groups.openSequence(groups[slot].id)
        return hasDeadQueue(slot) && openBytes(slot) >= log.groups.segmentSize / Self.mixedDivisor
            && groups.withTopic(slot) {
                $0.firstReady(from: start ?? .zero) < $0.appliedNextSequence
            }
    }

    private func hasOpenDelayedJobs(_ slot: GroupSlot) -> Bool {
        let start = log.groups.openSequence(groups[slot].id) ?? .zero
        return groups.withTopic(slot) { $0.forms.firstPending(from: start) } != nil
    }

    private func hasDeadQueue(_ slot: GroupSlot) -> Bool {
        groups.withSettings(slot) { $0.stream.queue?.deadQueue != nil }
    }

    private func openBytes(_ slot: GroupSlot) -> Int {
        log.groups.storedBytes(groups[slot].id)
            - log.groups.closedBytes(groups[slot].id, from: .zero)
    }

    /// Returns whether a queue must close its newest segment to keep moving jobs on a full disk.
    func needsSegmentForMoves(_ slot: GroupSlot) -> Bool {
        guard disk.lacksSpace,
            hasDeadQueue(slot)
                || groups.withTopic(slot, { $0.forms.firstPending(from: .zero) }) != nil
        else { return false }
        if wouldMixJobs(slot), disk.hasSpaceForMoves { return true }
        guard !hasOpenDelayedJobs(slot),
            openBytes(slot) >= log.groups.segmentSize / Self.fullDiskDivisor,
            let start = log.groups.openSequence(groups[slot].id)
        else { return false }
        return groups.withTopic(slot) { topic in
            let end = max(start, topic.appliedNextSequence)
            return 2 * topic.liveCount(from: start, to: end) < end.rawValue - start.rawValue
        }
    }

    private func isTight(_ slot: GroupSlot) -> Bool {
        lacksSpace(slot) || disk.isTight(for: usage.local(slot).total)
    }

    private func lacksSpace(_ slot: GroupSlot) -> Bool {
        disk.lacksSpace
            || peers.isAnyShortOfSpace && groups[slot].members.contains(where: peers.lacksSpace)
    }

    private func isAtRest(_ slot: GroupSlot, liveBytes: UInt64) -> Bool {
        let proposed = groups[slot].proposedBytes
        var watch =
            watches[slot] ?? Watch(since: shard.now, proposedBytes: proposed, isAtRest: false)
        if shard.now.since(watch.since) >= settings.restTime {
            let most = max(settings.reclaimBytesMin / 2, liveBytes / 16)
            let isAtRest = proposed &- watch.proposedBytes < most
            watch = Watch(since: shard.now, proposedBytes: proposed, isAtRest: isAtRest)
        }
        watches[slot] = watch
        groups.requestSweep(of: slot)
        if Mutant.deadSegmentKept.isOn { return false }
        return watch.isAtRest
    }

    private func endWatch(_ slot: GroupSlot) -> Goal? {
        if !watches.isEmpty { watches[slot] = nil }
        return nil
    }

    func stopLeading(_ slot: GroupSlot) { reset(slot) }

    func reset(_ slot: GroupSlot) {
        if !watches.isEmpty { watches[slot] = nil }
        if !standstills.isEmpty { standstills[slot] = nil }
    }
}
