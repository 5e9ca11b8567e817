import WiberBase
import WiberConsumer
import WiberReplica
import WiberShardContext

/// The numbers that keep a destination's position from passing over a recalled job
/// (docs/design/jobs.md#dead-letter-queues).
///
/// A backup or a standby of the source can lack the recall, and still have the job as a departing
/// one. It would take a later position for the proof of a copy, and delete the job. The source
/// therefore logs a new epoch after recalls, and a position counts only in its own epoch.
///
///     field     meaning in the source's own position for a destination
///     origin    the epoch, a random number that is 0 before the first recall
///     next      1 if jobs may be sent, or 2 if jobs may be recalled
///     lastTime  the time of the change
struct RouteEpochs {
    private static let sending = Sequence(1)
    private static let recalling = Sequence(2)

    private let shard: ShardContext
    private let groups: GroupTable
    private let consumerLog: ConsumerLog
    private let commits: CommitQueue

    init(_ shard: ShardContext, _ admission: PublishAdmission) {
        self.shard = shard
        groups = admission.groups
        consumerLog = admission.consumerLog
        commits = admission.commits
    }

    /// Returns the place of a departing job, as its destination gets it in the present epoch.
    func arrival(
        of departure: JobDeparture,
        sequence: Sequence,
        time: Timestamp,
        _ slot: GroupSlot
    ) -> JobArrival {
        let epoch = consumerLog.appendedPositions(slot)[Self.key(departure.destination)]
        let sent = JobDeparture(
            to: departure.destination,
            from: departure.source,
            log: departure.log ^ (epoch?.origin.rawValue ?? 0)
                ^ rollback(from: departure.destination, slot),
            isOfTask: departure.isOfTask
        )
        return JobArrival(sent, sequence: sequence, time: time)
    }

    /// Returns a number that sets a restored queue apart, if its destination was not restored.
    ///
    /// The destination may have lost the jobs since, which is a reason to restore their source.
    private func rollback(from name: ByteString, _ slot: GroupSlot) -> UInt64 {
        guard groups[slot].configuration.restoredFrom != nil,
            let target = groups.slot(named: name.utf8, in: groups[slot].account),
            groups[target].configuration.restoredFrom == nil
        else { return 0 }
        return groups[slot].id.rawValue << 20 & CopyPosition.logMask
    }

    /// Ends the epoch before a recall, or returns `false` if the log takes no entry now.
    ///
    /// - Precondition: The queue has no job whose copy the destination has, or may still get.
    func prepareRecall(from name: ByteString, _ slot: GroupSlot) -> Bool {
        consumerLog.appendedPositions(slot)[Self.key(name)]?.next == Self.recalling
            || log(Self.recalling, name, slot)
    }

    /// Returns whether jobs may be sent, and otherwise begins an epoch or waits for its commit.
    func prepareBatch(to name: ByteString, _ slot: GroupSlot) -> Bool {
        let key = Self.key(name)
        if consumerLog.appendedPositions(slot)[key]?.next == Self.recalling {
            _ = log(Self.sending, name, slot)
            return false
        }
        return consumerLog.consumers(slot)?.positions[key]
            == consumerLog.appendedPositions(slot)[key]
    }

    /// Logs a new number after all earlier recalls, and before all later ones.
    private func log(_ stage: Sequence, _ name: ByteString, _ slot: GroupSlot) -> Bool {
        commits.finishChunk(slot)
        guard consumerLog.mayAppend(slot) else { return false }
        let epoch = CopyPosition(
            origin: Timestamp(shard.random.next() & CopyPosition.logMask),
            next: stage,
            lastTime: shard.clock.estimate
        )
        consumerLog.append(epoch, for: Self.key(name), slot)
        return true
    }

    /// No queue has a name with a space, so this is the key of no source.
    private static func key(_ destination: ByteString) -> UInt64 {
        CopyPosition.key(ofSource: ByteString("to \(destination)"))
    }
}
