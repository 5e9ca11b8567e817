import WiberBase
import WiberJetStream
import WiberReplica
import WiberShardContext
import WiberTopic

/// Lists a page of the done or the canceled jobs, newest first (docs/design/jobs.md#history).
///
/// The job of a workflow has no record in the history, so the list has its outcome instead.
final class HistoryListing {
    /// The number of records after which a page ends, even if none of them has the wanted state.
    private static let visitsMax: Int = 16_384
    /// The number of records that are selected at once.
    private static let batchMax: Int = 256

    private let task: QueueTask
    private let topic: StoredJobs
    private let query: JobQuery
    private let completion: (JobPage) -> Void
    private var page = JobPage()
    private var deadline: Instant
    private var textBytes: Int = 0
    private var visitCount: Int = 0

    init(_ query: JobQuery, _ task: QueueTask, completion: @escaping (JobPage) -> Void) {
        self.task = task
        self.query = query
        self.completion = completion
        topic = StoredJobs(task: task)
        deadline = task.shard.now
        page.history = UInt64(task.reader.queue.history)
    }

    func start() {
        deadline = task.shard.now + JobListing.readTimeMax
        let from = Sequence(query.from)
        select(before: from == .zero || from >= topic.end ? topic.end : from.next)
    }

    private func select(before end: Sequence) {
        guard task.key.isEmpty else {
            let names: [[UInt8]] = [JobForm.history, .outcome].map { $0.subject(task.key.utf8) }
            return topic.selectNewest(Self.batchMax, under: names, before: end, then: read(batch:))
        }
        let found: [Sequence] = task.groups.withTopic(task.slot) {
            $0.forms.history.last(Self.batchMax, before: end)
                + $0.forms.outcomes.last(Self.batchMax, before: end)
        }
        task.shard.work.charge(steps: found.count)
        read(batch: found.sorted(by: >))
    }

    /// Beyond its first ``batchMax`` records, a batch can lack some of one form.
    private func read(batch: [Sequence]) {
        let known: ArraySlice<Sequence> = batch.prefix(Self.batchMax)
        read(known, continuingBefore: known.count < Self.batchMax ? nil : known.last)
    }

    private func read(_ unread: ArraySlice<Sequence>, continuingBefore end: Sequence?) {
        guard let sequence = unread.first else {
            return end.map(select(before:)) ?? completion(page)
        }
        let isFull: Bool =
            page.jobs.count >= query.limit || textBytes >= JobListing.textBytesMax
            || visitCount >= Self.visitsMax || visitCount > 0 && task.shard.now >= deadline
        guard !isFull else {
            page.next = sequence.rawValue
            return completion(page)
        }
        visitCount += 1
        topic.read(sequence) { message in
            JobRecord(message.body).map(JobStatus.init(listing:))
        } then: { [self] (status: JobStatus?) in
            // A record without an ID stands for the missing jobs of a workflow.
            if let status, status.state == query.state, !status.id.isEmpty {
                for text in [status.id, status.key, status.subject, status.workflow] {
                    textBytes += text.utf8.count
                }
                page.jobs.append(status)
            }
            read(unread.dropFirst(), continuingBefore: end)
        }
    }
}
