import WiberBase
import WiberJetStream
import WiberShardContext

/// Lists a page of the jobs in one state.
final class JobListing {
    /// The length of all texts at which a page ends, which JSON can make six times as long.
    static let textBytesMax = 128 << 10
    /// The time for reads after which a page ends.
    static let readTimeMax = Instant.Span.seconds(1)

    private let task: QueueTask
    private let topic: StoredJobs
    private let query: JobQuery
    private let completion: (JobPage) -> Void
    private var page = JobPage()
    private var textBytes = 0

    init(_ query: JobQuery, _ task: QueueTask, completion: @escaping (JobPage) -> Void) {
        self.task = task
        self.query = query
        self.completion = completion
        topic = StoredJobs(task: task)
    }

    func start() {
        let range = min(Sequence(query.from), topic.end)..<topic.end
        // One more job tells whether another page follows.
        topic.select(query.state.selected, in: range, limit: Int(query.limit) + 1) { [self] found in
            if found.count > query.limit { page.next = found.last?.rawValue ?? 0 }
            read(found.prefix(Int(query.limit)), until: task.shard.now + Self.readTimeMax)
        }
    }

    private func read(_ unread: ArraySlice<Sequence>, until deadline: Instant) {
        guard let sequence = unread.first else { return completion(page) }
        guard textBytes < Self.textBytesMax, task.shard.now < deadline else {
            page.next = sequence.rawValue
            return completion(page)
        }
        topic.read(sequence) { [self] job in
            if let status = job.flatMap(topic.status), query.state.selected.contains(status.state) {
                for text in [status.id, status.key, status.subject, status.lastError] {
                    textBytes += text.utf8.count
                }
                textBytes += status.task?.byteCount ?? 0
                page.jobs.append(status)
            }
            read(unread.dropFirst(), until: deadline)
        }
    }
}
