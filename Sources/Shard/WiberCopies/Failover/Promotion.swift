import WiberBackup
import WiberBase
import WiberCluster
import WiberDelivery
import WiberJetStream
import WiberMeta
import WiberReplica
import WiberShardContext

/// Turns the frozen topics of an account into those of a primary
/// (docs/design/standby.md#roles-and-epochs).
///
/// It waits until each topic has stopped copying, and records where its log ends. After a
/// ``Reconciliation``, one command activates all topics.
final class Promotion: RoleTask {
    /// The time after which a forced promotion goes on without the topics that do not answer.
    private static let patience = Instant.Span.seconds(15)
    /// The number of topics in one meta command.
    private static let endsPerCommand = 4_096

    private lazy var steps = StepRunner(context) { [unowned self] in context.scheduler.wake(self) }
    private lazy var failback = Failback(owner, context, local)
    /// The topics that have failed in this attempt, with the reasons.
    private var failures: [ByteString: String] = [:]

    override func run() {
        super.run()
        steps.run()
        context.scheduler.wake(self, by: context.shard.now + steps.pause)
    }

    override func close() {
        steps.close()
        super.close()
    }

    override func attempt() {
        failures = [:]
        var ends: [(GroupID, Sequence)] = []
        var query = ExportRequest()
        query.frozenSince = initial.version
        let repairs = Reconciliation(context, local, isPlanned: initial.isPlanned) {
            [unowned self] name, reason in failures[name] = reason
        }
        let reads: [StepRunner.Step] = frozen.map { record in
            { [unowned self] done in
                local.fetchOutline(of: record.configuration.name, query, context.shard.work) {
                    [unowned self] result in
                    switch result {
                    case .success(let outline):
                        if record.configuration.fork == nil {
                            ends.append((record.group, outline.end))
                        }
                        repairs.add(FrozenTopic(record, outline, in: initial))
                    case .failure(let failure): failures[record.configuration.name] = failure.text
                    }
                    done()
                }
            }
        }
        // No supervisor will finish an interrupted way back.
        let counts = failback.steps(for: failback.uncounted, listed: [])
        steps.perform(reads + counts) { [unowned self] in record(ends[...], before: repairs) }
    }

    private var frozen: [TopicRecord] {
        context.lower.cluster.meta.state.topics(of: owner).filter {
            $0.configuration.isFrozen && !$0.isLost
        }
    }

    private func record(_ ends: ArraySlice<(GroupID, Sequence)>, before repairs: Reconciliation) {
        guard isCurrent else { return }
        guard !ends.isEmpty else {
            return repairs.perform(on: steps) { [unowned self] in finish() }
        }
        let batch = Dictionary(ends.prefix(Self.endsPerCommand)) { first, _ in first }
        local.commit(.noteEnds(batch), after: role) { [unowned self] failure in
            if let failure { return retry(because: failure.text) }
            record(ends.dropFirst(Self.endsPerCommand), before: repairs)
        }
    }

    private func finish() {
        let maySkip = role.isForced && context.shard.now.since(startedAt) > Self.patience
        if !maySkip, let (name, reason) = failures.min(by: { $0.key < $1.key }) {
            return retry(because: "Topic \(name) is not ready. \(reason)")
        }
        if !maySkip, let saved = failback.uncounted.first {
            return retry(because: "Topic \(saved.configuration.name) is not counted yet.")
        }
        for name in failures.keys.sorted() {
            context.shard.trace(
                .warning,
                "topic promoted without its checks: it may repeat messages",
                [("topic", TopicName(name, in: owner))]
            )
        }
        change { $0.finishPromotion(skipping: failures.count) }
    }
}
