package import WiberBase
import WiberCluster
package import WiberConsumer
import WiberJetStream
import WiberMeta
import WiberReplica
import WiberShardContext
import WiberStorage
import WiberTopic

/// Moves jobs between their forms, as their queue's leader (docs/design/jobs.md#one-log).
///
/// A move is one log entry that appends the new form and deletes the old one. It is the server's own
/// write, so no limit of the publisher applies to it again.
package final class JobMover {
    /// The form that a job gets.
    package enum Target {
        case ready
        case delayed(until: Timestamp)
        /// A dead job, which departs for the queue's `dead_queue` unless it has expired.
        case dead(DeadLetter)
        /// A job that is already dead, and departs for the queue's `dead_queue`.
        case forwarded
        /// A departing job that stays in the queue as a dead one.
        case staying
        /// A departing job of a move task.
        case taken(for: ByteString)
    }

    /// The reason for a move, which decides how much space it needs
    /// (docs/design/jobs.md#limits-on-moves).
    package enum Purpose {
        /// A client's request, or a move task.
        case request
        /// The death of a job that stays in its queue.
        case death
        /// The death of a job that goes on to the `dead_queue`, where workers can finish it.
        case departure
    }

    /// The result of an attempt to move a job.
    package enum Outcome {
        /// The move is in the open chunk.
        case moved
        /// The message is already deleted, or is not a job.
        case gone
        /// The message is being loaded, or the log takes no messages now.
        case later
    }

    /// Follows the jobs that a request has to reach in whichever form they have.
    package final class Watch {
        fileprivate let key: [UInt8]
        fileprivate let before: Sequence
        /// The sequence after the last form to which a watched job has moved.
        package fileprivate(set) var end = Sequence.zero

        fileprivate init(key: [UInt8], before: Sequence) {
            self.key = key
            self.before = before
        }
    }

    private struct WeakWatch { weak var watch: Watch? }

    private let shard: ShardContext
    private let disk: DiskHealth
    private let groups: GroupTable
    private let meta: MetaStore
    private let clocks: TopicClocks
    private let consumerLog: ConsumerLog
    private let admission: PublishAdmission
    private let purger: Purger
    private var watches: [GroupSlot: [WeakWatch]] = [:]

    init(
        _ lower: BrokerDependencies,
        _ consumerLog: ConsumerLog,
        _ admission: PublishAdmission,
        _ purger: Purger
    ) {
        shard = lower.shard
        disk = lower.storage.disk
        groups = lower.replicas.groups
        meta = lower.cluster.meta
        clocks = lower.replicas.clocks
        self.consumerLog = consumerLog
        self.admission = admission
        self.purger = purger
    }

    private var recent: RecentMessages { admission.rewriter.recent }

    /// Returns the time that a value of `Wiber-Delay` stands for, or `nil` if it is invalid.
    package func dueTime(after delay: String) -> Timestamp? {
        DelayRules.due(after: delay, now: shard.clock.estimate)
    }

    /// Returns why a move must wait for an operator, or `nil` if it need not.
    package func obstacle(to purpose: Purpose, _ slot: GroupSlot) -> String? {
        var hasSpace = purpose == .departure ? disk.hasSpaceForDepartures : disk.fullDisk == nil
        if Mutant.moveNeedsSpace.isOn { hasSpace = disk.fullDisk == nil }
        if !hasSpace || groups.needsExhaustedReplica(slot) {
            return "A disk of the queue is full. Run `wiber doctor`."
        }
        // An error can be much larger than its job, so a death has the limit of a dead letter.
        guard purpose != .request, let allowance = admission.quotas.allowance(slot),
            !admission.hasSpace(length: 0, isPrivileged: true, within: allowance, slot)
        else { return nil }
        return "The account has no space for more dead jobs. Cancel some with `wiber job cancel`."
    }

    /// Returns the purpose of the move of a job that has died of a cause.
    package func purpose(ofDeathBy cause: DeathCause, _ slot: GroupSlot) -> Purpose {
        let hasDeadQueue = groups.withSettings(slot) { $0.stream.queue?.deadQueue != nil }
        return hasDeadQueue && !cause.isExpiry ? .departure : .death
    }

    /// Starts to load messages that are about to move, so that they share their disk reads.
    package func prefetch(_ sequences: some Collection<Sequence>, _ slot: GroupSlot) {
        recent.prefetch(sequences, slot)
    }

    /// Starts to load a job's message if necessary, and returns whether its move need not wait.
    package func prepareMove(_ sequence: Sequence, _ slot: GroupSlot) -> Bool {
        !isLive(sequence, slot) || mayMove(sequence, slot) && recent.message(sequence, slot) != nil
    }

    /// Replaces a job with another form of it, in the open chunk.
    ///
    /// - Precondition: A death has no ``obstacle(to:_:)``, and the ``JobCourier`` allows the
    ///   recall of a departing job.
    package func move(_ sequence: Sequence, to target: Target, _ slot: GroupSlot) -> Outcome {
        move(sequence, to: target, after: nil, slot)
    }

    /// Makes a blocked job ready, or starts its delay.
    ///
    /// A job that runs always gets the state of the `lower` steps.
    func unblock(_ sequence: Sequence, after lower: LowerSteps?, _ slot: GroupSlot) -> Outcome {
        guard isLive(sequence, slot) else { return .gone }
        guard let found = recent.message(sequence, slot) else { return .later }
        if Mutant.lowerStepsCalledDone.isOn, lower == .stuck {
            return unblock(sequence, after: .done, slot)
        }
        let now: Timestamp = shard.clock.estimate
        let delay: UInt64 = groups.withSettings(slot) { $0.stream.queue?.delay ?? 0 }
        let due: Timestamp =
            found.body.withBody { NATSHeaders.text(of: .delay, in: $0.headers) }
            .flatMap { DelayRules.due(after: $0, now: now) } ?? Timestamp(now.rawValue &+ delay)
        return move(sequence, to: due > now ? .delayed(until: due) : .ready, after: lower, slot)
    }

    /// Adds a record to the open chunk, or returns `false` if the log takes no messages now.
    func store(
        _ record: JobRecord,
        replacing old: PublishConditions.Replaced?,
        _ slot: GroupSlot
    ) -> Bool {
        shard.work.charge(steps: 32)
        return mayWrite(slot) && record.withBody { append($0, replacing: old, slot) } != nil
    }

    private func move(
        _ sequence: Sequence,
        to target: Target,
        after lower: LowerSteps?,
        _ slot: GroupSlot
    ) -> Outcome {
        if case .dead = target { markFirstDeath(slot) }
        guard isLive(sequence, slot) else { return .gone }
        guard mayMove(sequence, slot), let found = recent.message(sequence, slot) else {
            groups.retryLater(slot)
            return .later
        }
        // The death of a job with a publisher's ID is an event in the deduplication window.
        guard !target.isDead || groups.withTopic(slot, { $0.ids.hasSpace }) else {
            groups.retryLater(slot)
            return .later
        }
        let old = found.body
        shard.work.charge(steps: 32)
        shard.work.charge(bytes: 2 * old.length)
        return old.withBody { body in
            guard let reader = groups.withSettings(slot, { JobReader($0) }),
                let subject = reader.subject(of: body)
            else { return .gone }
            let key = subject.withUnsafeBytes { reader.key(in: $0).map { Array($0) } } ?? []
            let start = DeadlineHeaders.start(
                of: body,
                storedAt: found.time,
                movingTo: target,
                expireAfter: reader.queue.expireAfter,
                now: shard.clock.estimate
            )
            var rewrite = rewrite(body, subject: subject, key: key, expiresFrom: start, to: target)
            if case .dead(let letter) = target, let receipt = letter.receipt {
                let value: [UInt8] = receipt.value(sequence: sequence, time: found.time)
                rewrite.add([(.deadReceipt, value)], to: body)
            }
            // A workflow waits for its dead job, which must therefore stay.
            if let departure = departure(to: target, slot), !WorkflowPlace.isStated(in: body) {
                rewrite.add([(.deadDestination, departure.value)], to: body)
            }
            if let lower { rewrite.add([(.lowerSteps, Array(lower.rawValue.utf8))], to: body) }
            rewrite.replaced = PublishConditions.Replaced(sequence, length: old.length)
            let origin = body.jobOrigin ?? sequence
            let created = body.jobCreated ?? found.time
            guard let new = append(body, rewrite, origin: origin, created: created, slot) else {
                return .later
            }
            if Mutant.moveInTwoEntries.isOn {
                admission.commits.finishChunk(slot)
                purger.remove(sequence, length: UInt32(clamping: old.length), slot)
            }
            if case .delayed = target {
                shard.ownWrites.note(old.length, by: .request, for: groups[slot].account)
            }
            recent.forget(sequence, slot)
            for watch in activeWatches(slot)
            where origin < watch.before && (watch.key.isEmpty || watch.key == key) {
                watch.end = new.next
            }
            return .moved
        }
    }

    /// Logs from when the queue's deaths are events, unless it has the mark or needs none.
    private func markFirstDeath(_ slot: GroupSlot) {
        guard groups.withSettings(slot, { $0.stream.queue?.usesUUIDs == false }),
            meta.level >= .release05,
            consumerLog.appendedPositions(slot)[FirstDeathMark.key] == nil, mayWrite(slot)
        else { return }
        admission.commits.finishChunk(slot)
        guard consumerLog.mayAppend(slot) else { return }
        let time: Timestamp = groups.withTopic(slot) { $0.newestTime.next }
        let mark = CopyPosition(next: Sequence(1), lastTime: time)
        consumerLog.append(mark, for: FirstDeathMark.key, slot)
    }

    /// Watches the jobs that were published before a sequence, for as long as the result is kept.
    ///
    /// An empty key stands for all keys.
    package func watch(key: [UInt8], before: Sequence, _ slot: GroupSlot) -> Watch {
        let watch = Watch(key: key, before: before)
        watches[slot] = (activeWatches(slot) + [watch]).map { WeakWatch(watch: $0) }
        return watch
    }

    private func activeWatches(_ slot: GroupSlot) -> [Watch] {
        guard !watches.isEmpty else { return [] }
        let active = watches[slot]?.compactMap(\.watch) ?? []
        if active.isEmpty { watches[slot] = nil }
        return active
    }

    private func isLive(_ sequence: Sequence, _ slot: GroupSlot) -> Bool {
        groups.withTopic(slot) { $0.isLive(sequence) }
    }

    private func mayMove(_ sequence: Sequence, _ slot: GroupSlot) -> Bool {
        mayWrite(slot) && !purger.isDeleting(sequence, slot)  // An accepted deletion ends the job.
    }

    /// Returns whether the queue's log takes a form now.
    func mayWrite(_ slot: GroupSlot) -> Bool {
        admission.mayAdmit(slot, isUrgent: true, isMove: true) && consumerLog.mayAppend(slot)
            && !groups[slot].configuration.isInert && groups.withTopic(slot) { $0.mayReplace }
            && !shard.clock.refusesPublishes(as: shard.selfID)
            && !admission.subjects.awaitsWrite(slot)
    }

    // MARK: The new form

    private func departure(to target: Target, _ slot: GroupSlot) -> JobDeparture? {
        let topic = groups[slot].configuration
        var destination = topic.stream.queue?.deadQueue
        var isOfTask = false
        switch target {
        case .ready, .delayed, .staying: return nil
        case .dead(let letter): if letter.cause.isExpiry { return nil }
        case .forwarded: break
        case .taken(let name):
            destination = name
            isOfTask = true
        }
        guard let destination else { return nil }
        // A restore, a promotion and a recovery each change the cluster or the group.
        let cluster = meta.state.clusterID ?? .zero
        let log = ((cluster.high ^ cluster.low) &+ groups[slot].id.rawValue) & CopyPosition.logMask
        return JobDeparture(to: destination, from: topic.name, log: log, isOfTask: isOfTask)
    }

    private func rewrite(
        _ old: MessageBody,
        subject: [UInt8],
        key: [UInt8],
        expiresFrom start: Timestamp?,
        to target: Target
    ) -> Rewrite {
        var rewrite = Rewrite(subject: subject)
        var dropped: [Header] = [.jobSubject, .deadLetter]
        var fields: [(name: Header, value: [UInt8])] = []
        if old.jobForm == .dead, !target.isDead {
            let count = NATSHeaders.text(of: .redriveCount, in: old.headers).flatMap { UInt32($0) }
            dropped += [.redriveCount, .expires, .expiresFrom]
            fields.append((.redriveCount, Array("\(UInt64(count ?? 0) + 1)".utf8)))
        }
        if old.jobForm == .blocked { dropped.append(.delay) }
        if let start { fields.append((.expiresFrom, Array(start.rfc3339.utf8))) }
        switch target {
        case .ready:
            let now = shard.clock.estimate
            guard let timer = old.timer, timer > now else { break }
            dropped.append(.due)
            fields.append((.due, Array(now.rfc3339.utf8)))
        case .delayed(let due):
            let stored = JobForm.delayed.subject(key)
            rewrite.subject = stored
            rewrite.timer = JobForm.timer(at: due, subject: stored)
            dropped.append(.due)
            fields += [(.due, Array(due.rfc3339.utf8)), (.jobSubject, subject)]
        case .dead(let letter):
            rewrite.subject = JobForm.dead.subject(key)
            fields += [(.jobSubject, subject)] + facts(of: letter)
        case .forwarded, .staying:
            rewrite.subject = JobForm.dead.subject(key)
            dropped = [.deadDestination]
        case .taken:
            rewrite.subject = JobForm.dead.subject(key)
            fields += [(.jobSubject, subject), (.deadReason, Array(JobDeparture.taskReason.utf8))]
        }
        rewrite.headers = NATSHeaders.rewritten(
            old.headers,
            dropping: { $0.isHeader(among: dropped) },
            adding: fields
        )
        return rewrite
    }

    private func facts(of letter: DeadLetter) -> [(name: Header, value: [UInt8])] {
        let error = letter.cause.text
        var fields: [(name: Header, value: [UInt8])] = [
            (.deadReason, Array(letter.cause.reason.utf8)),
            (.deadDeliveries, Array("\(letter.deliveries)".utf8)),
        ]
        if !error.isEmpty { fields.append((.deadDetail, JobErrorText.headerValue(of: error))) }
        return fields
    }

    /// Adds the new form to the open chunk, and returns its sequence.
    private func append(
        _ old: MessageBody,
        _ rewrite: Rewrite,
        origin: Sequence,
        created: Timestamp,
        _ slot: GroupSlot
    ) -> Sequence? {
        var replaced: PublishConditions.Replaced? = rewrite.replaced
        if Mutant.moveInTwoEntries.isOn { replaced = nil }
        return MessageBody.withMoveID(origin: origin, created: created) { moveID in
            var new = old
            new.id = nil  // Only the first form is in the deduplication window.
            new.internalID = moveID
            new.timer = rewrite.timer
            return rewrite.apply(to: new) { append($0, replacing: replaced, slot) }
        }
    }

    private func append(
        _ body: MessageBody,
        replacing old: PublishConditions.Replaced?,
        _ slot: GroupSlot
    ) -> Sequence? {
        var conditions = PublishConditions()
        conditions.isExempt = true
        conditions.replaced = old
        let time = clocks.messageTime(slot)
        if !groups.withTopic(slot, { $0.fits(length: body.encodedLength, wall: time) }) {
            admission.commits.finishChunk(slot)
        }
        let result: Admission? = admission.append(body, conditions, at: time, slot)
        guard case .accepted(let sequence, _) = result else {
            groups.retryLater(slot)
            return nil
        }
        groups.markDirty(slot)
        return sequence
    }
}

extension JobMover.Target {
    /// Whether the job gets the dead form.
    var isDead: Bool {
        switch self {
        case .ready, .delayed: false
        case .dead, .forwarded, .staying, .taken: true
        }
    }
}
