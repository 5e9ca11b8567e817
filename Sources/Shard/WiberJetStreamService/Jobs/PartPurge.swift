import WiberBase
import WiberBroker
import WiberConsumer
import WiberDelivery
import WiberJetStream
import WiberShardContext
import WiberTopic

/// Makes one pass of a purge, in the topic that this node leads.
///
/// Unlike the purge of a topic, it leaves the running jobs their places. Each small batch waits for
/// its commit, so that the jobs of other keys go on.
final class PartPurge {
    private typealias Row = (sequence: Sequence, length: UInt32)

    /// The most jobs of one pass, which limits its memory and its time.
    private static let rowsMax = 32_768
    private static let batchMax = 2_048

    private let task: QueueTask
    private let topic: PartReader
    private let range: Range<Sequence>
    private let completion: (PartReply) -> Void
    private var reply = PartReply()
    private var rows: ArraySlice<Row> = []

    init(_ request: PartRequest, _ task: QueueTask, completion: @escaping (PartReply) -> Void) {
        self.task = task
        self.completion = completion
        topic = PartReader(task: task)
        let end = min(topic.end, Sequence(request.end == 0 ? .max : request.end))
        range = min(Sequence(request.from), end)..<end
    }

    func start() {
        task.extendDeadline()
        topic.scan(topic.patterns, in: range) { [self] messages in
            let progress = task.progress
            messages.forEachRow { sequence, length in
                guard rows.count < Self.rowsMax else { return }
                if progress?.job(sequence).phase == .canceling {
                    reply.purge.canceling += 1
                } else {
                    rows.append((sequence, length))
                }
            }
            return rows.count < Self.rowsMax
        } then: { [self] in
            if rows.count == Self.rowsMax { reply.unfinishedEnd = range.upperBound.rawValue }
            rows.sort { $0.sequence < $1.sequence }
            task.shard.work.charge(steps: rows.count)
            removeBatch()
        }
    }

    private func removeBatch() {
        guard !rows.isEmpty else { return findDue() }
        if let error = task.refusalOfChanges { return task.fail(error) }
        let batch = rows.prefix(Self.batchMax)
        let broker = task.broker
        guard broker.consumerLog.mayAppend(task.slot),
            !batch.contains(where: { topic.isRedriven($0.sequence) })
        else { return task.later(removeBatch) }
        rows = rows.dropFirst(batch.count)
        task.extendDeadline()
        task.shard.work.charge(steps: 4 * batch.count)
        broker.backups.finishedJobs.willPerform(.purge(before: range.upperBound), task.slot)
        var leaving: [Sequence] = []
        var hasDead = false
        for (row, phase) in zip(batch, phases(of: batch)) {
            switch topic.isLive(row.sequence) ? phase : .finished {
            case .running, .canceling:
                task.workers?.cancel(running: row.sequence)
                reply.purge.canceling += 1
                continue
            case .waiting, .retrying:
                broker.purger.remove(row.sequence, length: row.length, task.slot)
                reply.purge.removed += 1
            case .dead: hasDead = true
            case .finished: break
            }
            leaving.append(row.sequence)
        }
        broker.retention.logRemovals(task.slot)
        let haveLeft = { [topic, leaving] in leaving.allSatisfy(topic.isRemoved) }
        guard hasDead else { return task.wait(until: haveLeft, then: removeBatch) }
        task.awaitMove(to: .dead, until: haveLeft, then: removeBatch)
    }

    private func phases(of batch: ArraySlice<Row>) -> [JobProgress.Phase] {
        let progress = task.progress
        return batch.map { progress?.job($0.sequence).phase ?? .waiting }
    }

    /// Finds the jobs that became due before the purge reached them.
    private func findDue() {
        guard reply.unfinishedEnd == 0 else { return completion(reply) }
        topic.scan(topic.duePatterns, in: .zero..<topic.end) { [self] messages in
            messages.forEachSequence { reply.lastDue = max(reply.lastDue, $0.rawValue) }
            return true
        } then: { [self] in
            completion(reply)
        }
    }
}
