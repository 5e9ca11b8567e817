package import WiberBase
import WiberLog
import WiberMeta
import WiberRaft
import WiberReplica
import WiberShardContext
import WiberStorage
import WiberTopic
import WiberTransport

/// Holds requests and retention after a start, until the topic list is current.
///
/// A restarted node applies its meta log only as far as it knows it to be committed. Topics may
/// have been created or deleted since, and their limits may have been raised. Retention therefore
/// deletes nothing until the meta leader has confirmed a read index.
package final class TopicSync {
    private let shard: ShardContext
    private let log: LogScheduler
    private let peers: PeerTable
    private let groups: GroupTable
    private let readIndex: ReadIndex
    private let meta: MetaStore
    unowned var delegate: (any ClusterDelegate)?
    /// Is called once, when ``areTopicsKnown`` has become true.
    package var onCaughtUp: () -> Void = {}

    /// The interval between read index requests, which may be lost.
    private static let retryInterval = Instant.Span.milliseconds(300)

    /// Whether this node has applied every meta entry that was committed before it started.
    package private(set) var areTopicsKnown: Bool
    /// Whether client requests that involve topics must wait.
    package private(set) var holdsRequests: Bool
    /// The start of the wait: the first call of ``releaseRequests()``.
    private var holdingSince: Instant?
    /// Whether this node started without a cluster, and so waits for the configured topics.
    private var awaitsConfiguredTopics = false
    /// The time at which this node last asked the meta leader for a read index.
    private var lastRequestedAt: Instant?
    /// The longest deduplication window among each topic's updates in the meta log at startup.
    private var windowsAtStart: [GroupID: UInt64] = [:]
    /// The configured topics that a user has deleted.
    ///
    /// They are not recreated automatically.
    private(set) var deletedByCommand: Set<TopicName> = []

    init(_ lower: ClusterDependencies, _ meta: MetaStore) {
        shard = lower.shard
        log = lower.storage.log
        peers = lower.transport.peers
        groups = lower.replicas.groups
        readIndex = lower.replicas.readIndex
        self.meta = meta
        // A mesh has no topics.
        areTopicsKnown = shard.configuration.isMesh
        holdsRequests = !areTopicsKnown
    }

    // MARK: Confirming the topic list

    /// Asks the meta leader for a read index, if there is a leader and the topics are unconfirmed.
    package func requestConfirmation() {
        guard !areTopicsKnown, groups.meta.raft?.leader != nil,
            lastRequestedAt.map({ shard.now.since($0) > Self.retryInterval }) ?? true
        else { return }
        lastRequestedAt = shard.now
        readIndex.request(GroupSlot.meta) { [unowned self] result in
            // After a timeout, the next sweep asks again.
            if case .applied = result { didConfirmTopics() }
        }
    }

    /// Releases the held requests once the topics are known, or after the time that a publish waits
    /// for a leader.
    package func releaseRequests() {
        guard holdsRequests else { return }
        if holdingSince == nil {
            holdingSince = shard.now
            awaitsConfiguredTopics = log.superblock.clusterID == .zero
        }
        let isLate = holdingSince.map { shard.now.since($0) >= peers.leaderWait } ?? false
        guard isLate || areTopicsKnown && (!awaitsConfiguredTopics || hasConfiguredTopics) else {
            return
        }
        holdsRequests = false
        delegate?.requestsReleased()
    }

    /// Whether a topic that this node leads may have been deleted without its knowledge.
    ///
    /// After the initial wait, this applies only to topics with a single voter. Any other topic
    /// needs a majority of its replicas, and they would know of the deletion.
    package func mayBeDeleted(_ slot: GroupSlot) -> Bool {
        guard !areTopicsKnown else { return false }
        return holdsRequests || groups[slot].raft?.configuration.voters.count == 1
    }

    /// The topics that may exist but are not applied here; `nil` while this node is up to date.
    package var unconfirmedTopics: UnconfirmedTopics? {
        let group = groups.meta
        guard !areTopicsKnown || group.leader == nil else { return nil }
        let tail = group.lastEntry.index.rawValue &- group.applied.rawValue
        guard !areTopicsKnown || tail > 0 else { return nil }
        return UnconfirmedTopics(
            inLog: meta.stateInLog,
            isLogComplete: tail <= MetaStore.unappliedEntriesMax && !group.awaitsCheckpoint,
            configured: shard.configuration.topics
        )
    }

    /// Marks the topic list as current, and resumes retention.
    private func didConfirmTopics() {
        guard !areTopicsKnown else { return }
        areTopicsKnown = true
        windowsAtStart = [:]
        groups.resumeLimits()
        warnOfIgnoredSettings()
        onCaughtUp()
    }

    // MARK: Deduplication windows

    /// Records the deduplication windows of the topic updates in the meta log, at startup.
    package func noteWindows(_ log: [Chunk]) {
        for chunk in log {
            guard case .updateTopic(let id, _, let new)? = MetaCommand(chunk) else { continue }
            windowsAtStart[id] = max(windowsAtStart[id] ?? 0, new.dedupWindow)
        }
    }

    /// The longest deduplication window among a topic's updates in the meta log at startup, or 0.
    package func windowAtStart(of group: GroupID) -> UInt64 { windowsAtStart[group] ?? 0 }

    // MARK: Configured topics

    /// Records the deletion of a topic, so that the configuration file does not recreate it.
    package func noteDeleted(_ name: TopicName) {
        if shard.configuration.topics.contains(where: { $0.qualifiedName == name }) {
            deletedByCommand.insert(name)
        }
    }

    /// The time since this node last asked for the topic list, which it stops once that is known.
    var timeSinceRequest: Instant.Span { shard.now.since(lastRequestedAt ?? shard.now) }

    /// Whether a new cluster still lacks configured topics.
    ///
    /// The wait is limited, because a topic may be impossible to place.
    var isCreatingConfiguredTopics: Bool {
        awaitsConfiguredTopics && !hasConfiguredTopics
            && timeSinceRequest < shard.limits.answerWait
    }

    /// Whether every configured topic exists or was deleted by a user.
    private var hasConfiguredTopics: Bool {
        meta.state.isFormed
            && shard.configuration.topics.allSatisfy { topic in
                groups.slotOfName[topic.qualifiedName] != nil
                    || deletedByCommand.contains(topic.qualifiedName)
            }
    }

    /// Warns about configured topics that were deleted or have other settings.
    ///
    /// The configuration file applies only when a topic is created, so later edits have no effect.
    private func warnOfIgnoredSettings() {
        for configured in shard.configuration.topics {
            guard let id = meta.state.group(named: configured.qualifiedName),
                let actual = meta.state.topic(id)?.configuration
            else {
                if deletedByCommand.contains(configured.qualifiedName) {
                    warnOfDeleted(configured.qualifiedName)
                }
                continue
            }
            var expected = configured
            (expected.replicas, expected.replicaGoal) = (actual.replicas, actual.replicaGoal)
            expected.ownSubject = actual.ownSubject
            expected.restoredFrom = actual.restoredFrom
            expected.stream.hasDelayQueue = actual.stream.hasDelayQueue
            expected.borrowed = actual.borrowed
            expected.fork = actual.fork
            expected.phase = actual.phase
            guard expected != actual, !actual.hasStoredSettings else { continue }
            shard.trace(
                .warning,
                """
                topic differs from the configuration, which applies only at creation; change it \
                with `wiber topic edit`
                """,
                [("topic", configured.qualifiedName)]
            )
        }
    }

    private func warnOfDeleted(_ topic: TopicName) {
        shard.trace(
            .warning,
            """
            configured topic was deleted and is not recreated automatically; recreate it with \
            `wiber topic add`
            """,
            [("topic", topic)]
        )
    }
}
