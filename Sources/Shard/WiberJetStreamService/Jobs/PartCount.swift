import WiberBase
import WiberConsumer
import WiberJetStream
import WiberReplica
import WiberShardContext
import WiberTopic

/// Counts the jobs in each state, in the topic that this node leads.
///
/// Only the count for one key visits the jobs that wait, in the subject index.
final class PartCount {
    private let task: QueueTask
    private let topic: PartReader
    /// The first due message of a delay queue that the queue had not copied.
    private let uncopied: Sequence
    private let completion: (PartReply) -> Void
    private var reply = PartReply()
    private var dueCount: UInt64 = 0

    init(_ request: PartRequest, _ task: QueueTask, completion: @escaping (PartReply) -> Void) {
        self.task = task
        self.completion = completion
        topic = PartReader(task: task)
        uncopied = Sequence(request.from)
    }

    func start() {
        topic.scan(topic.duePatterns, in: .zero..<topic.end) { [self] messages in
            messages.forEachSequence { sequence in
                dueCount += 1
                if sequence >= uncopied { reply.info.jobs.waiting += 1 }
            }
            return true
        } then: { [self] in
            if task.key.isEmpty { countAll() } else { countKey() }
        }
    }

    private var liveCount: UInt64 { task.groups.withTopic(task.slot) { $0.liveMessages } }

    private func countAll() {
        switch task.part {
        case .delayed:
            let schedules = Array("\(DelayQueue.schedulePrefix)*".utf8)
            topic.scan([schedules], in: .zero..<topic.end) { [self] messages in
                reply.info.schedules += UInt64(messages.count)
                return true
            } then: { [self] in
                reply.info.jobs.delayed =
                    liveCount - min(liveCount, dueCount + reply.info.schedules)
                completion(reply)
            }
        case .jobs:
            var known = UInt64(task.progress?.retryingCount ?? 0)
            reply.info.jobs.retrying = known
            task.progress?.forEachOpenPhase { phase in
                add(phase)
                known += 1
            }
            task.shard.work.charge(bytes: 8 * Int(reply.info.jobs.running))
            reply.info.jobs.waiting += liveCount - min(liveCount, known)
            readOldest()
        case .dead:
            reply.info.jobs.dead = liveCount
            completion(reply)
        }
    }

    private func readOldest() {
        guard let first = topic.sequences(from: .zero, limit: 1).first else {
            return completion(reply)
        }
        topic.read(first) { [self] job in
            guard job != nil || !topic.isRemoved(first) else { return readOldest() }
            reply.info.oldest = job?.entry.time
            completion(reply)
        }
    }

    private func countKey() {
        topic.scan(topic.patterns, in: .zero..<topic.end) { [self] messages in
            switch task.part {
            case .delayed: reply.info.jobs.delayed += UInt64(messages.count)
            case .dead: reply.info.jobs.dead += UInt64(messages.count)
            case .jobs:
                let progress = task.progress
                messages.forEachSequence { add(progress?.job($0).phase ?? .waiting) }
            }
            return true
        } then: { [self] in
            completion(reply)
        }
    }

    private func add(_ phase: JobProgress.Phase) {
        switch phase {
        case .waiting: reply.info.jobs.waiting += 1
        case .running, .canceling: reply.info.jobs.running += 1
        case .retrying: reply.info.jobs.retrying += 1
        case .dead: reply.info.jobs.dead += 1
        case .finished: break
        }
    }
}
