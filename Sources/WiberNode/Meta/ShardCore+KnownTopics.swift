import WiberBase
import WiberLog
import WiberMeta
import WiberRaft
import WiberTopic

/// Topics after a start: what the meta log says is applied as far as it is known to be committed, and
/// limits may have been lifted since. So they let nothing go before the rest has been heard.
extension ShardCore {
    /// A topic without messages.
    func emptyTopic(_ id: GroupID, _ configuration: TopicConfiguration) -> TopicState {
        var topic = TopicState(
            configuration: remembering(configuration, id),
            budget: dedupBudget,
            subjects: subjectBudget,
            deadlines: deadlineBudget
        )
        topic.limitsWait = !areTopicsKnown
        return topic
    }

    /// With the longest window that the topic may have by now, so that no id is forgotten too early.
    func remembering(_ configuration: TopicConfiguration, _ id: GroupID) -> TopicConfiguration {
        var configuration = configuration
        configuration.dedupWindow = max(configuration.dedupWindow, windowsAtStart[id] ?? 0)
        return configuration
    }

    /// Looks through the meta log of a start for changes of topics' windows.
    func noteWindows(_ log: [Chunk]) {
        for chunk in log {
            guard case .updateTopic(let id, _, let new)? = MetaCommand(chunk) else { continue }
            windowsAtStart[id] = max(windowsAtStart[id] ?? 0, new.dedupWindow)
        }
    }

    /// Asks the meta group's leader, once there is one, how far its log must be applied here.
    func learnTopics() {
        guard !areTopicsKnown, groups[ShardCore.metaSlot].raft?.leader != nil,
            topicsAskedAt.map({ time.now.since($0) > Self.askingPause }) ?? true
        else { return }
        topicsAskedAt = time.now
        requestRead(.meta, .topics)
    }

    /// An answer may have got lost.
    private static let askingPause = Instant.Span.milliseconds(300)

    /// Goes on with requests that are about topics, once this node can tell which there are, or has
    /// waited for that as long as a publish waits for a leader.
    func releaseRequests() {
        guard holdsRequests else { return }
        if servesSince == nil {
            servesSince = time.now
            awaitsTopics = store.superblock.clusterID == .zero
        }
        let isLate = servesSince.map { time.now.since($0) >= leaderWait } ?? false
        guard isLate || areTopicsKnown && (!awaitsTopics || hasConfiguredTopics) else { return }
        holdsRequests = false
        for connection in sessions.keys.sorted(by: { $0.rawValue < $1.rawValue }) {
            touch(connection)
        }
    }

    /// Whether a topic that this node leads may have been deleted without its knowledge: where there are
    /// other replicas, a majority of them is here after some time, and would know.
    func mayBeGone(_ slot: Int) -> Bool {
        guard !areTopicsKnown else { return false }
        return holdsRequests || groups[slot].raft?.configuration.voters.count == 1
    }

    /// Whether a new cluster still lacks configured topics.
    ///
    /// The wait is limited, because a topic may be impossible to place.
    var isCreatingConfiguredTopics: Bool {
        awaitsTopics && !hasConfiguredTopics
            && time.now.since(topicsAskedAt ?? time.now) < limits.answerWait
    }

    /// Whether the topics of the configuration have been made.
    private var hasConfiguredTopics: Bool {
        meta.isFormed
            && configuration.topics.allSatisfy { topic in
                slotOfName[Array(topic.name.utf8)] != nil || deletedByCommand.contains(topic.name)
            }
    }

    /// Lets limits hold.
    func topicsAreKnown() {
        guard !areTopicsKnown else { return }
        areTopicsKnown = true
        windowsAtStart = [:]
        for slot in groups.indices where !groups[slot].isVacant && groups[slot].id != .meta {
            groups[slot].topic.limitsWait = false
            groups[slot].topic.configure(groups[slot].configuration)
            wake(slot)
            markDirty(slot)
        }
        warnOfOtherSettings()
    }

    private func warnOfDeleted(_ topic: String) {
        trace(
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
        for asked in configuration.topics {
            guard let id = meta.group(named: asked.name),
                let there = meta.topic(id)?.configuration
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
            trace(
                .warning,
                """
                topic differs from the configuration, which applies only at creation; change it \
                with `wiber topic edit`
                """,
                [("topic", asked.name)]
            )
        }
    }
}
