import WiberBase
import WiberJetStream
import WiberShardContext

/// Adds the last runs to a page of schedules, and ends the page early if they are too many.
///
/// The runs have no errors, because the permission to list schedules does not cover the jobs of a key.
final class RunListing {
    /// The number of searches for the runs of a schedule, if some of them move meanwhile.
    private static let searchesMax: Int = 4
    /// The length of all texts at which a page ends, which JSON can make six times as long.
    private static let textBytesMax: Int = 64 << 10
    /// The most by which the timestamp of a run may precede its planned time, in nanoseconds.
    private static let timeError: UInt64 = 500_000_000

    private let task: QueueTask
    private let topic: StoredJobs
    private let completion: (SchedulePage) -> Void
    private var page: SchedulePage
    private var deadline: Instant
    private var textBytes: Int = 0
    /// The position in the page of the schedule whose runs are being read.
    private var index: Int = 0
    private var searchCount: Int = 0
    /// The runs so far, by their IDs.
    private var runs: [ByteString: JobStatus] = [:]
    /// Whether a run has left the message in which the search had found it.
    private var hasLostRun: Bool = false

    init(_ page: SchedulePage, _ task: QueueTask, completion: @escaping (SchedulePage) -> Void) {
        self.page = page
        self.task = task
        self.completion = completion
        topic = StoredJobs(task: task)
        deadline = task.shard.now
    }

    /// - Precondition: The page has a schedule.
    func start() {
        deadline = task.shard.now + JobListing.readTimeMax
        search()
    }

    private func search() {
        let name: String.UTF8View = page.schedules[index].name.utf8
        let lists: [[UInt8]] = [
            JobForm.run.subject(name), ScheduledRun.listName(of: name),
            ScheduledRun.deadListName(of: name),
        ]
        let end: Sequence = topic.end
        searchCount += 1
        hasLostRun = false
        topic.selectNewest(ScheduledRun.keptCount, under: lists, before: end) { [self] found in
            read(found[...], foundBefore: end)
        }
    }

    /// Reads the oldest message first, so that the latest state of each run remains.
    private func read(_ unread: ArraySlice<Sequence>, foundBefore end: Sequence) {
        guard let sequence = unread.last else { return finishSearch(before: end) }
        topic.read(sequence) { [task] message in
            (JobRecord(message.body), StoredJob(message, task.reader, nil))
        } then: { [self] (stored: (record: JobRecord?, job: StoredJob?)?) in
            let found: JobStatus? =
                stored?.record.map(JobStatus.init(listing:)) ?? stored?.job.flatMap(topic.status)
            if var status = found {
                (status.lastError, status.sourceError, status.isErrorDropped) = ("", "", false)
                runs[ByteString(status.id)] = status
            } else {
                hasLostRun = true
            }
            read(unread.dropLast(), foundBefore: end)
        }
    }

    private func finishSearch(before end: Sequence) {
        let missing: JobStatus? = missingRun
        if searchCount < Self.searchesMax, hasLostRun || missing != nil && topic.end > end {
            return task.later(search)
        }
        let all: [JobStatus] = (Array(runs.values) + [missing].compactMap(\.self)).sorted {
            ($0.created ?? .zero, $0.id) > ($1.created ?? .zero, $1.id)
        }
        for run in all.prefix(ScheduledRun.keptCount) {
            page.schedules[index].lastRuns.append(run)
            // The names of the fields and the times take space too.
            textBytes += 64 + run.id.utf8.count + run.key.utf8.count + run.subject.utf8.count
        }
        (runs, searchCount) = ([:], 0)
        index += 1
        guard index < page.schedules.count else { return completion(page) }
        guard textBytes >= Self.textBytesMax || task.shard.now >= deadline else { return search() }
        page.schedules.removeSubrange(index...)
        page.next = page.schedules[index - 1].name
        completion(page)
    }

    /// The last planned run if it has left no trace, because an older success must not hide that.
    private var missingRun: JobStatus? {
        let schedule: ScheduleInfo = page.schedules[index]
        guard let planned = schedule.lastRun else { return nil }
        var status = JobStatus()
        if !task.reader.queue.usesUUIDs {
            let seconds = Int(planned.rawValue / 1_000_000_000)
            status.id = ScheduledRun.id(schedule: schedule.name, time: seconds)
        }
        let earliest = Timestamp(planned.rawValue - min(planned.rawValue, Self.timeError))
        guard runs[ByteString(status.id)] == nil,
            !runs.values.contains(where: { $0.created ?? .zero >= earliest })
        else { return nil }
        status.created = planned
        status.isRemoved = true
        return status
    }
}
