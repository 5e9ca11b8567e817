import WiberBase
import WiberJetStream

/// Removes the jobs of a key or of a whole queue, in the order of a ``JobLookup``.
final class QueuePurger {
    private let task: QueueTask
    private let completion: (QueuePurge) -> Void
    private var total = QueuePurge()

    init(_ task: QueueTask, completion: @escaping (QueuePurge) -> Void) {
        self.task = task
        self.completion = completion
    }

    func start() {
        if Mutant.keyPurgeSkipsDelayed.isOn { return purgeOwnTopic(from: nil) }
        purge(.delayed, PartRequest(.purge)) { [self] in purgeOwnTopic(from: nil) }
    }

    /// A later round has a `start`, and finds the jobs that a redrive has brought back meanwhile.
    private func purgeOwnTopic(from start: Sequence?) {
        let end = PartReader(task: task).end
        purge(.jobs, PartRequest(.purge, from: start?.rawValue ?? 0)) { [self] in
            if let start, !task.hasDeadLetters(from: start) {
                return listSchedules(ScheduleQuery())
            }
            purge(.dead, PartRequest(.purge)) { [self] in
                purgeOwnTopic(from: end)
            }
        }
    }

    private func purge(
        _ part: JobQueue.Part,
        _ request: PartRequest,
        then next: @escaping QueueTask.Step
    ) {
        task.extendDeadline()
        task.ask(part, request) { [self] reply in
            total.removed += reply.purge.removed
            guard reply.unfinishedEnd == 0 else {
                var rest = request
                rest.end = reply.unfinishedEnd
                return purge(part, rest, then: next)
            }
            // The last pass counts the running jobs of the earlier ones too.
            total.canceling += reply.purge.canceling
            if part == .dead { return task.fenceRedrives(before: reply, then: next) }
            task.awaitDueJobs(of: reply, then: next)
        }
    }

    private func listSchedules(_ query: ScheduleQuery) {
        let subject = Endpoint.scheduleList.subject(bytes: [task.name.utf8])
        task.call(.delayed, subject, ScheduleQuery.table.encode(query), SchedulePage.table) {
            [self] page in
            total.schedules += page.schedules.filter(publishesToKey).map(\.name)
            guard !page.next.isEmpty else { return completion(total) }
            var next = ScheduleQuery()
            next.after = page.next
            listSchedules(next)
        }
    }

    private func publishesToKey(_ schedule: ScheduleInfo) -> Bool {
        guard !schedule.isPaused else { return false }
        return task.key.isEmpty
            || Array(schedule.settings.subject.utf8).withUnsafeBytes {
                task.reader.key(in: $0)?.elementsEqual(task.key.utf8) == true
            }
    }
}
