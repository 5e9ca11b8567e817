import WiberBase
import WiberReplica
import WiberTopic

/// Finds the job IDs that are sent both with and without a delay (decision 125).
///
/// A queue's own topic and its delay queue are twins. The leader of each reads the deduplication
/// window of the other from this node's replica, including its uncommitted entries.
final class TwinIDs {
    private final class Twin {
        let group: GroupID
        /// The time of each digest that was looked up on disk; zero if no file has it.
        var answers: [Digest128: Timestamp] = [:]
        var isReading = false

        init(_ group: GroupID) { self.group = group }
    }

    /// The digests that one disk job looks up, because other reads wait for it.
    private static let readsMax = 512

    private let groups: GroupTable
    private let ids: IDStore
    private var twins: [GroupSlot: Twin] = [:]

    init(_ lower: BrokerDependencies) {
        groups = lower.replicas.groups
        ids = lower.replicas.ids
    }

    /// Marks the keys of a run whose IDs only the topic's twin has.
    ///
    /// - Returns: `false` if the disk must be read first. The topic is then marked as dirty.
    func mark(_ run: inout PublishRun, _ slot: GroupSlot, now: Timestamp) -> Bool {
        guard let (twin, other) = findTwin(of: slot), groups.withTopic(other, { $0.ids.count > 0 })
        else { return true }
        let window = groups.withSettings(slot) { $0.dedupWindow }
        let start = Timestamp(now.rawValue - min(now.rawValue, window))
        let older = ids[other]
        var wanted: [Digest128] = []
        for index in run.keys.indices where run.publishes[index].body.internalID == nil {
            guard let digest = run.keys[index].digest,
                case .known(let earlier) = run.keys[index].older
            else { continue }
            if let time = recentTime(of: digest, in: other) ?? twin.answers[digest] {
                let ownTime = recentTime(of: digest, in: slot) ?? earlier?.time ?? .zero
                run.keys[index].isInTwin = time > start && ownTime <= start
            } else if older?.mayContain(digest) == true {
                run.keys[index].older = .unknown
                if wanted.count < Self.readsMax { wanted.append(digest) }
            }
        }
        guard !wanted.isEmpty, !twin.isReading else { return wanted.isEmpty }
        twin.isReading = true
        ids.find(wanted, other) { [unowned self, wanted] records in
            twin.isReading = false
            // The repair of the twin's files must not stop this topic.
            for (index, digest) in wanted.enumerated() {
                twin.answers[digest] = records?[index]?.time ?? Timestamp.zero
            }
            if twins[slot] === twin { groups.markDirty(slot) }
        }
        return false
    }

    /// Frees the results from disk, once the publishes that waited for them have been admitted.
    func forgetAnswers(_ slot: GroupSlot) { twins[slot]?.answers.removeAll() }

    func stopLeading(_ slot: GroupSlot) { twins[slot] = nil }

    private func recentTime(of digest: Digest128, in slot: GroupSlot) -> Timestamp? {
        groups.withTopic(slot) { $0.ids.recentRecord(of: digest, through: TopicState.open)?.time }
    }

    private func findTwin(of slot: GroupSlot) -> (Twin, GroupSlot)? {
        if let twin = twins[slot], let other = groups.slotOfGroup[twin.group] {
            return (twin, other)
        }
        guard let name = groups.withSettings(slot, { $0.queueTwin }),
            let other = groups.slotOfName[name]
        else { return nil }
        let twin = Twin(groups[other].id)
        twins[slot] = twin
        return (twin, other)
    }
}
