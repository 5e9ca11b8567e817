import WiberBase
import WiberConsumer
import WiberDelivery
import WiberJetStream
import WiberShardContext

/// Lists a page of a queue's workers, and reads the IDs of their oldest jobs.
final class WorkerListing {
    private static let countMax = 100
    /// The length of the jobs' names after which no more are read, which JSON can make six times as long.
    private static let textBytesMax = 64 << 10
    /// The time after which no more jobs are read.
    private static let readTimeMax = Instant.Span.seconds(1)

    private let task: QueueTask
    private let query: WorkerQuery
    private let completion: (WorkerPage) -> Void
    private var page = WorkerPage()
    private var textBytes = 0

    init(_ query: WorkerQuery, _ task: QueueTask, completion: @escaping (WorkerPage) -> Void) {
        self.task = task
        self.query = query
        self.completion = completion
    }

    func start() {
        let survey = task.workers?.surveyWorkers() ?? WorkerSurvey()
        page.total = UInt64(survey.workers.count)
        page.unassigned = UInt64(survey.unassignedCount)
        page.isIncomplete = survey.isIncomplete
        task.shard.work.charge(steps: 8 * survey.workers.count)
        let sorted = survey.workers.sorted { first, second in
            let (left, right) = (first.identity, second.identity)
            return (left.name, left.address, left.id) < (right.name, right.address, right.id)
        }
        let chosen = sorted.dropFirst(Int(clamping: query.offset)).prefix(Self.countMax)
        page.workers = chosen.map(WorkerStatus.init)
        let jobs = chosen.enumerated().flatMap { index, worker in worker.jobs.map { (index, $0) } }
        read(jobs[...], until: task.shard.now + Self.readTimeMax)
    }

    private func read(_ unread: ArraySlice<(Int, Sequence)>, until deadline: Instant) {
        guard let (index, sequence) = unread.first, textBytes < Self.textBytesMax,
            task.shard.now < deadline
        else { return completion(page) }
        StoredJobs(task: task).read(sequence) { [self] stored in
            if let status = stored?.status {
                var job = WorkerStatus.Job()
                (job.id, job.key) = (status.id, status.key)
                textBytes += job.id.utf8.count + job.key.utf8.count
                page.workers[index].jobs.append(job)
            }
            read(unread.dropFirst(), until: deadline)
        }
    }
}

extension WorkerStatus {
    fileprivate init(_ worker: WorkerSurvey.Entry) {
        self.init()
        name = worker.identity.name.text
        address = worker.identity.address.text
        state = worker.state
        lastSeen = worker.lastSeen
        running = UInt64(worker.runningCount)
    }
}
