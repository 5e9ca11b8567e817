package import WiberCluster
package import WiberRepair
package import WiberReplica
package import WiberShard
package import WiberStorage
import WiberTopic
package import WiberTransport
import WiberWire

/// The operations on topics, independent of the client protocol.
package final class Broker {
    private let groups: GroupTable
    private let commands: CommandRouter
    package let commits: CommitQueue
    package let idle: IdleExpiry
    private let admission: Admission
    package let publisher: Publisher
    package let autoCreation: TopicAutoCreation
    package let timeEntries: TimeEntryWriter
    package let backups: Backups
    package let archive: ArchiveReader
    package let archiver: Archiver
    package let retention: Retention
    package let indexer: SubjectIndexer
    package let purger: Purger
    private let restorer: Restorer
    package let messages: MessageReader
    package let admin: AdminService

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
        commands = cluster.commands
        commits = CommitQueue(lower)
        idle = IdleExpiry(lower, commits)
        admission = Admission(lower, commits, idle)
        publisher = Publisher(lower, commits, idle, admission)
        autoCreation = TopicAutoCreation(lower, publisher)
        timeEntries = TimeEntryWriter(lower, commits)
        backups = Backups(lower)
        archive = ArchiveReader(lower)
        archiver = Archiver(lower, archive)
        retention = Retention(lower, commits, backups, archiver)
        indexer = SubjectIndexer(lower, commits)
        purger = Purger(lower, commits, archive)
        restorer = Restorer(lower, commits, purger)
        messages = MessageReader(lower, archive)
        admin = AdminService(lower, backups, messages)
        backups.onEnd = { [unowned retention] slot in retention.trimFiles(slot) }
    }

    /// Forgets the state of a slot, which now holds another group or none.
    package func reset(_ slot: Int) {
        commits.reset(slot)
        idle.reset(slot)
        admission.reset(slot)
        publisher.reset(slot)
        retention.reset(slot)
        indexer.reset(slot)
        purger.reset(slot)
        restorer.reset(slot)
    }

    /// Appends and answers everything that a group has collected during the turn.
    package func endTurn(of slot: Int) {
        publisher.flush(slot)
        restorer.advance(slot)
        commits.answerWaiters(slot)  // Duplicates of committed messages wait for nothing else.
    }

    /// Continues the work that waited for a commit.
    package func didCommit(in slot: Int) {
        if groups[slot].isLeader { retention.loadHead(slot) }
        commits.answerWaiters(slot)
        purger.answerPurges(slot)
    }

    /// Ends the requests that this node has accepted as the leader, if there are any.
    package func isNotLeading(_ slot: Int) {
        guard commits.hasWaiters(slot) || purger.hasPurges(slot) || restorer.isImporting(slot)
        else { return }
        failAccepted(slot)
    }

    /// Ends all requests that need this node to lead a group.
    package func stopLeading(_ slot: Int) {
        failAccepted(slot)
        publisher.returnForwards(slot)
    }

    /// Reports an unknown outcome for accepted requests, which the next leader may still commit.
    private func failAccepted(_ slot: Int) {
        groups[slot].topic.discardBuilder()
        purger.failPurges(slot)
        restorer.failImport(slot)
        commits.failWaiters(slot)
    }

    /// Abandons the disk reads for a retired replica.
    package func didRetire(_ slot: Int) {
        retention.didRetire(slot)
        indexer.didRetire(slot)
        admission.didRetire(slot)
    }

    /// Performs an encoded `TopicCommand` as the topic's leader.
    package func perform(topicCommand bytes: [UInt8], _ slot: Int, for origin: CommandOrigin) {
        guard let command = try? TopicCommand.decode(bytes) else {
            let text =
                "The leader does not support this command. It may be running an older version."
            return commands.answer(origin, .refused, text: text)
        }
        if case .importBlock(let block) = command {
            return restorer.begin(block, slot, origin)
        }
        purger.begin(command, slot, origin)
    }

    /// Takes the host's result for a `.runArchive` effect.
    package func archiveCompleted(_ token: UInt64, _ result: Result<ArchiveAnswer, ArchiveError>) {
        guard archiver.isWriting(token) else { return archive.readCompleted(token, result) }
        guard let slot = archiver.writeCompleted(result) else { return }
        retention.sweep(slot)
        archiver.startNextExport(after: slot)
    }

    /// Whether a request is waiting for the group.
    package func hasWaitingRequests(_ slot: Int) -> Bool {
        publisher.hasQueued(slot) || purger.hasPurges(slot) || restorer.isImporting(slot)
    }

    package var queueLimits: [QueueLimit] {
        publisher.queueLimits + autoCreation.queueLimits + backups.queueLimits
            + messages.queueLimits
    }

    /// The metrics of all components.
    package var metrics: [Metric] {
        [
            commits.metrics, admission.metrics, publisher.metrics, autoCreation.metrics,
            backups.metrics, archive.metrics, archiver.metrics, retention.metrics, purger.metrics,
            restorer.metrics, messages.metrics, admin.metrics,
        ].flatMap { $0 }
    }
}
