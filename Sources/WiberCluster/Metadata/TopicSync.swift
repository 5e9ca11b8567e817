package import WiberBase
import WiberLog
import WiberMeta
import WiberRaft
import WiberReplica
import WiberShard
import WiberStorage
import WiberTopic
import WiberTransport

/// Holds requests after a start until the topic list is current.
///
/// Topics after a start: what the meta log says is applied as far as it is known to be committed, and
/// limits may have been lifted since. So they let nothing go before the rest has been heard.
package final class TopicSync {
    private let shard: ShardContext
    private let log: LogScheduler
    private let peers: PeerTable
    private let groups: GroupTable
    private let readIndex: ReadIndex
    private let meta: MetaStore
    unowned var delegate: (any ClusterDelegate)?

    /// Whether all that was decided about topics before this start has been heard.
    package private(set) var areTopicsKnown = false
    /// Whether requests that are about topics wait, and since when there may be some.
    package private(set) var holdsRequests = true
    private var servesSince: Instant?
    /// Whether the topics of the configuration are still to be made, as the cluster is new.
    private var awaitsTopics = false
    /// When the meta group's leader was asked how far that is.
    private var topicsAskedAt: Instant?
    /// The longest window of each topic that was changed, as the meta log had it at the start.
    private var windowsAtStart: [GroupID: UInt64] = [:]
    /// Topics of the configuration that somebody has deleted: they are not made again by themselves.
    private(set) var deletedByCommand: Set<String> = []

    init(_ lower: ClusterDependencies, _ meta: MetaStore) {
        shard = lower.shard
        log = lower.storage.log
        peers = lower.transport.peers
        groups = lower.replicas.groups
        readIndex = lower.replicas.readIndex
        self.meta = meta
    }

    /// Looks through the meta log of a start for changes of topics' windows.
    package func noteWindows(_ log: [Chunk]) {
        for chunk in log {
            guard case .updateTopic(let id, _, let new)? = MetaCommand(chunk) else { continue }
            windowsAtStart[id] = max(windowsAtStart[id] ?? 0, new.dedupWindow)
        }
    }

    /// Asks the meta group's leader, once there is one, how far its log must be applied here.
    package func requestConfirmation() {
        guard !areTopicsKnown, groups.meta.raft?.leader != nil,
            topicsAskedAt.map({ shard.now.since($0) > Self.askingPause }) ?? true
        else { return }
        topicsAskedAt = shard.now
        readIndex.request(GroupTable.metaSlot) { [unowned self] result in
            // After a timeout, the next sweep asks again.
            if case .applied = result { topicsAreKnown() }
        }
    }

    /// An answer may have got lost.
    private static let askingPause = Instant.Span.milliseconds(300)

    /// Goes on with requests that are about topics, once this node can tell which there are, or has
    /// waited for that as long as a publish waits for a leader.
    package func releaseRequests() {
        guard holdsRequests else { return }
        if servesSince == nil {
            servesSince = shard.now
            awaitsTopics = log.store.superblock.clusterID == .zero
        }
        let isLate = servesSince.map { shard.now.since($0) >= peers.leaderWait } ?? false
        guard isLate || areTopicsKnown && (!awaitsTopics || hasConfiguredTopics) else { return }
        holdsRequests = false
        delegate?.requestsReleased()
    }

    /// Whether a topic that this node leads may have been deleted without its knowledge: where there are
    /// other replicas, a majority of them is here after some time, and would know.
    package func mayBeGone(_ slot: Int) -> Bool {
        guard !areTopicsKnown else { return false }
        return holdsRequests || groups[slot].raft?.configuration.voters.count == 1
    }

    /// Whether a new cluster still lacks configured topics.
    ///
    /// The wait is limited, because a topic may be impossible to place.
    var isCreatingConfiguredTopics: Bool {
        awaitsTopics && !hasConfiguredTopics
            && shard.now.since(topicsAskedAt ?? shard.now) < shard.limits.answerWait
    }

    /// Whether the topics of the configuration have been made.
    private var hasConfiguredTopics: Bool {
        meta.state.isFormed
            && shard.configuration.topics.allSatisfy { topic in
                groups.slotOfName[Array(topic.name.utf8)] != nil
                    || deletedByCommand.contains(topic.name)
            }
    }

    /// Lets limits hold.
    private func topicsAreKnown() {
        guard !areTopicsKnown else { return }
        areTopicsKnown = true
        windowsAtStart = [:]
        for slot in groups.indices where !groups[slot].isVacant && groups[slot].id != .meta {
            groups[slot].topic.limitsWait = false
            groups[slot].topic.configure(groups[slot].configuration)
            groups.markActive(slot)
            groups.markDirty(slot)
        }
        warnOfOtherSettings()
    }

    private func warnOfDeleted(_ topic: String) {
        shard.trace(
            .warning,
            """
            configured topic was deleted and is not recreated automatically; recreate it with \
            `wiber topic add`
            """,
            [("topic", topic)]
        )
    }

    /// The configuration says what a topic is when it is made, and no more: who has edited it since would
    /// wait for nothing.
    private func warnOfOtherSettings() {
        for asked in shard.configuration.topics {
            guard let id = meta.state.group(named: asked.name),
                let there = meta.state.topic(id)?.configuration
            else {
                if deletedByCommand.contains(asked.name) { warnOfDeleted(asked.name) }
                continue
            }
            var same = asked
            (same.replicas, same.replicaGoal) = (there.replicas, there.replicaGoal)
            same.ownSubject = there.ownSubject
            same.restoredFrom = there.restoredFrom
            same.isRestoring = there.isRestoring
            guard same != there else { continue }
            shard.trace(
                .warning,
                """
                topic differs from the configuration, which applies only at creation; change it \
                with `wiber topic edit`
                """,
                [("topic", asked.name)]
            )
        }
    }

    /// The topics that may exist but are not applied here; `nil` while this node is up to date.
    package var unconfirmedTopics: UnconfirmedTopics? {
        let group = groups.meta
        guard !areTopicsKnown || group.leader == nil else { return nil }
        let tail = group.lastEntry.index.rawValue &- group.applied.rawValue
        guard !areTopicsKnown || tail > 0 else { return nil }
        return UnconfirmedTopics(
            inLog: meta.stateInLog,
            isLogComplete: tail <= MetaStore.formationEntriesMax,
            configured: shard.configuration.topics
        )
    }

    /// The longest deduplication window that the meta log had for a topic at the start, or 0.
    package func windowAtStart(of group: GroupID) -> UInt64 { windowsAtStart[group] ?? 0 }

    /// Records the deletion of a topic, so that the configuration file does not recreate it.
    package func noteDeleted(_ name: String) {
        if shard.configuration.topics.contains(where: { $0.name == name }) {
            deletedByCommand.insert(name)
        }
    }
}
