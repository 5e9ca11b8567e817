import WiberBase
import WiberReplica
import WiberShardContext
import WiberTopic

/// Advances a leader's own walks over the subject index, which it loads if need be.
struct IndexScanner {
    private let shard: ShardContext
    private let groups: GroupTable
    private let admission: PublishAdmission

    init(_ lower: BrokerDependencies, _ admission: PublishAdmission) {
        shard = lower.shard
        groups = lower.replicas.groups
        self.admission = admission
    }

    /// Takes the next step of a walk, and returns whether the walk is done.
    ///
    /// The end of a read marks the topic as dirty. The caller repeats any other step by itself.
    func advance(
        _ scan: inout SubjectScan,
        in range: Range<Sequence>,
        _ slot: GroupSlot,
        visit: (SubjectMessages) -> Void
    ) -> Bool {
        if scan.isDone { return true }
        groups.askForIndex(slot)
        guard admission.prepareIndex(slot), scan.pendingRead?.hasEnded != false else {
            return false
        }
        shard.work.charge(
            steps: groups.withTopic(slot) { scan.advance(in: $0, range, visit: visit) }
        )
        let group: GroupID = groups[slot].id
        scan.pendingRead?.onEnd = { [groups] in
            if let slot = groups.slotOfGroup[group] { groups.markDirty(slot) }
        }
        return scan.isDone
    }
}
