package import WiberBase
package import WiberCluster
import WiberPeerProtocol
package import WiberRepair
package import WiberReplica
package import WiberShardContext
package import WiberStorage
import WiberTopic
package import WiberTransport

/// The operations on topics, independent of the client protocol.
///
/// `Broker` builds the components, and handles the events that concern more than one of them. The
/// order of the calls in each handler determines the order of effects.
package final class Broker {
    private let groups: GroupTable
    private let topics: TopicWriter
    private let cluster: Cluster
    private let admission: PublishAdmission
    private let restorer: Restorer
    private let outlines: OutlineImporter
    private let indexFlags: IndexFlagWriter
    private let copyEraser: CopyEraser

    package let commits: CommitQueue
    package let consumerLog: ConsumerLog
    package let idle: IdleExpiry
    package let publisher: Publisher
    package let internalPublisher: InternalPublisher
    package let autoCreation: TopicAutoCreation
    package let timeEntries: TimeEntryWriter
    package let backups: Backups
    package let archiver: Archiver
    package let deletedTopics: DeletedTopicCollector
    package let retention: Retention
    package let relocator: Relocator
    package let indexer: SubjectIndexer
    package let subjectCaches: SubjectCacheSweeper
    package let purger: Purger
    package let timers: TimerWriter
    package let messages: MessageReader
    package let jobs: JobKeeper
    package let admin: AdminService
    package let copies: CopyWriter
    package let validator: ImportValidator
    package let logFences: LogFences
    package var republisher: Republisher { admission.republisher }
    package var fences: FenceTable { admission.fences }
    package var schedules: NamedSchedules { timers.schedules }

    /// Creates the components on top of the lower layers.
    package init(
        _ shard: ShardContext,
        _ storage: Storage,
        _ transport: Transport,
        _ replicas: Replicas,
        _ repair: Repair,
        _ cluster: Cluster
    ) {
        let lower = BrokerDependencies(
            shard: shard,
            storage: storage,
            transport: transport,
            replicas: replicas,
            repair: repair,
            cluster: cluster
        )
        groups = replicas.groups
        topics = lower.topics
        self.cluster = cluster
        commits = CommitQueue(lower)
        consumerLog = ConsumerLog(lower)
        logFences = LogFences(lower, commits, consumerLog)
        indexFlags = IndexFlagWriter(lower, commits, consumerLog)
        idle = IdleExpiry(lower, commits)
        let reclaim = ReclaimPolicy(lower)
        admission = PublishAdmission(lower, commits, consumerLog, idle, reclaim)
        publisher = Publisher(lower, commits, idle, admission)
        internalPublisher = InternalPublisher(groups, transport.clients, publisher)
        autoCreation = TopicAutoCreation(lower, publisher)
        timeEntries = TimeEntryWriter(lower, commits)
        backups = Backups(lower, commits, consumerLog, reclaim)
        archiver = Archiver(lower, consumerLog)
        deletedTopics = DeletedTopicCollector(lower)
        let markers = MarkerWriter(lower, commits, admission)
        retention = Retention(lower, commits, consumerLog, backups, markers, reclaim)
        relocator = Relocator(lower, commits, consumerLog, backups, retention)
        indexer = SubjectIndexer(lower, commits, retention)
        purger = Purger(lower, commits, consumerLog)
        subjectCaches = SubjectCacheSweeper(lower)
        jobs = JobKeeper(lower, admission, retention, backups, purger, internalPublisher)
        timers = TimerWriter(
            lower,
            commits,
            admission,
            purger,
            jobs.mover,
            NamedSchedules(lower, consumerLog, admission, retention)
        )
        validator = ImportValidator(lower, consumerLog)
        restorer = Restorer(lower, commits, consumerLog, purger, archiver, validator)
        outlines = OutlineImporter(lower, commits, consumerLog, retention, validator)
        messages = MessageReader(lower)
        copyEraser = CopyEraser(
            lower,
            consumerLog,
            admission.rewriter.recent,
            messages,
            backups.finishedJobs,
            purger
        )
        admin = AdminService(lower, backups, messages)
        copies = CopyWriter(lower, commits, consumerLog, idle, admission, validator)
        answerLowerLayers(lower)
    }

    /// Sets the closures through which earlier components ask later ones.
    private func answerLowerLayers(_ lower: BrokerDependencies) {
        cluster.diskUsage.measureConsumers = { [unowned consumerLog] in consumerLog.stateBytes($0) }
        lower.repair.holdDeleted { [unowned backups] in backups.firstHeld($0) }
        lower.repair.compactUnfreed { [unowned policy = retention.policy] in
            policy.watchUnfreed($0)
        }
        cluster.commands.rules.refusalOfImport = { [unowned validator] in
            validator.refusal(of: $0)
        }
        cluster.reports.describeArchive = { [unowned archiver] in archiver.status($0) }
        cluster.readiness.isLoading = {
            [unowned consumerLog, groups = lower.replicas.groups] slot in
            groups.withTopic(slot) { $0.lacksIndex } || consumerLog.isReplaying(slot)
        }
        idle.hasQueuedPublishes = { [unowned publisher] in publisher.hasQueued($0) }
        backups.onEnd = { [unowned retention] slot in retention.trimFiles(slot) }
    }

    /// Sets the component that knows which new messages consumers need.
    package func connect(to interest: any InterestOracle) { admission.interest = interest }

    /// The components with state for each topic that other targets cannot name.
    package var privateComponents: [any TopicComponent] {
        [admission, restorer, outlines, timers, schedules, indexFlags, retention.policy]
            + jobs.components
    }

    // MARK: - Group events

    /// Appends the requests that a group has collected during the turn, and sends the replies that
    /// are due.
    package func endTurn(of slot: GroupSlot) {
        consumerLog.load(slot)
        // A change of the role marks the group as dirty again.
        let isLeader = groups[slot].isLeader
        if isLeader {
            logFences.endTurn(of: slot)
            jobs.advance(slot)
            timers.advance(slot)
        }
        schedules.advance(slot)
        retention.markers.endTurn(of: slot)
        publisher.flush(slot)
        if isLeader, purger.hasPurges(slot) { purger.endTurn(of: slot) }
        backups.endTurn(of: slot)
        guard isLeader else { return }
        restorer.advance(slot)
        outlines.advance(slot)
        consumerLog.checkpointPositions(slot)
        commits.confirmLeadership(slot)
        commits.answerWaiters(slot)  // A duplicate of a committed message needs no new commit.
    }

    /// Follows an entry that this replica has applied.
    package func didApply(_ chunk: Chunk, in slot: GroupSlot) {
        // Idle time is also measured on the monotonic clock, because log time can jump.
        if chunk.header.count > 0 { idle.markUsed(slot) }
        consumerLog.didApply(chunk, in: slot)
    }

    /// Continues the work that waited for a commit.
    package func didCommit(in slot: GroupSlot) {
        if groups[slot].isLeader { retention.loadHead(slot) }
        commits.answerWaiters(slot)
        purger.answerPurges(slot)
        cluster.quotas.didCommit(in: slot)
        schedules.didCommit(in: slot)
        jobs.didCommit(in: slot)
        archiver.didCommit(in: slot)
    }

    /// Fails any requests that this node accepted while it led the group.
    package func didLoseLeadership(_ slot: GroupSlot) {
        guard commits.hasWaiters(slot) || purger.hasPurges(slot) || isImporting(slot) else {
            return
        }
        failAccepted(slot)
    }

    /// Fails the accepted requests, and returns forwarded batches to their senders.
    package func stopLeading(_ slot: GroupSlot) {
        failAccepted(slot)
        publisher.returnForwards(slot)
    }

    /// Reports an unknown outcome for accepted requests, which the next leader may still commit.
    private func failAccepted(_ slot: GroupSlot) {
        topics[slot].discardBuilder()
        purger.failPurges(slot)
        restorer.failImport(slot)
        outlines.fail(slot)
        commits.failWaiters(slot)
    }

    // MARK: - Requests and results

    /// Performs an encoded `TopicCommand` as the topic's leader, and replies to `origin`.
    package func perform(topicCommand bytes: [UInt8], _ slot: GroupSlot, for origin: CommandOrigin)
    {
        guard let command = try? TopicCommand.decode(bytes) else {
            let text =
                "The leader does not support this command. It may be running an older version."
            return cluster.commands.refuse(origin, .unsupported, text)
        }
        if case .importBlock(let block) = command {
            let isStandby = groups[slot].configuration.hasStoredSettings
            return isStandby
                ? outlines.begin(block, slot, origin) : restorer.begin(block, slot, origin)
        }
        if let sequence = command.deletedSequence, groups[slot].configuration.intended.isJobQueue {
            // The form of a message is known once it is committed.
            guard
                !groups.withTopic(
                    slot,
                    { $0.isLive(sequence) && sequence >= $0.appliedNextSequence }
                )
            else { return cluster.commands.answer(origin, .notNow) }
            if let form = groups.withTopic(slot, { $0.forms.form(of: sequence) }) {
                return purger.refuseAsLeader(
                    origin,
                    CommandRefusal(.badState, form.protectionText),
                    slot
                )
            }
        }
        if groups.withTopic(slot, { command.mayDeleteJobs(in: $0) }) {
            if jobs.dependencies.isInUse(slot) {
                guard let workflows = jobs.dependencies.table(slot) else {
                    return cluster.commands.answer(origin, .notNow)
                }
                if let text = command.refusal(for: workflows) {
                    return purger.refuseAsLeader(origin, CommandRefusal(.badState, text), slot)
                }
            }
            guard jobs.outcomes.prepareDeletion(slot) else {
                return cluster.commands.answer(origin, .notNow)
            }
        }
        backups.finishedJobs.willPerform(command.plain, slot)
        if case .erase(let sequence) = command { return copyEraser.erase(sequence, slot, origin) }
        if case .erasureStep(let step) = command { return copyEraser.perform(step, slot, origin) }
        if case .eraseCopied(let end) = command {
            return copyEraser.eraseCopied(before: end, slot, origin)
        }
        purger.begin(groups.withTopic(slot) { command.sparingForms(in: $0) }, slot, origin)
    }

    /// Returns whether the group has queued publishes, a purge or a restore block in progress.
    package func hasWaitingRequests(_ slot: GroupSlot) -> Bool {
        publisher.hasQueued(slot) || hasLongTask(slot)
    }

    /// Whether a client waits for a purge or an import, which a change of the leader would fail.
    package func hasLongTask(_ slot: GroupSlot) -> Bool {
        purger.hasPurges(slot) || isImporting(slot)
    }

    private func isImporting(_ slot: GroupSlot) -> Bool {
        restorer.isImporting(slot) || outlines.isImporting(slot)
    }

    // MARK: - Metrics

    /// The current length and the limit of each bounded queue.
    package var queueLimits: [QueueLimit] {
        publisher.queueLimits + autoCreation.queueLimits + backups.queueLimits
            + messages.queueLimits + [jobs.dependencies.queueLimit]
    }

    /// The metrics of all components.
    package var metrics: [Metric] {
        [
            commits.metrics, admission.metrics, publisher.metrics, autoCreation.metrics,
            backups.metrics, archiver.metrics, retention.metrics, purger.metrics,
            relocator.metrics, restorer.metrics, messages.metrics, admin.metrics, timers.metrics,
            schedules.metrics, jobs.metrics,
        ].flatMap { $0 }
    }
}
