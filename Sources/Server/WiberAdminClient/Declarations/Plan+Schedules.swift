import WiberBase
import WiberConfig
import WiberJetStream
import WiberManagementAPI
import WiberSettings
import WiberSubject

extension Plan {
    /// Lets a queue keep the subjects of its schedules until those are changed or deleted.
    ///
    /// - Returns: The request that then gives it the declared subjects, if it needs one.
    static func keepSubjects(
        of schedules: [String: ScheduleRequest],
        in changes: inout TopicChanges,
        for queue: TopicConfiguration
    ) -> [Request] {
        let needed: [ByteString] = Set(schedules.values.map { ByteString($0.subject) }).sorted()
            .filter { subject in
                !queue.subjects.contains { Subject.overlaps($0.utf8, subject.utf8) }
            }
        guard let declared = changes["subjects"], !needed.isEmpty else { return [] }
        changes["subjects"] = .list(queue.subjects + needed)
        var closing = TopicChanges()
        closing["subjects"] = declared
        return patch(queue.name, closing, in: .releaseSchedules)
    }

    /// Returns a step for each schedule of a queue, in the order of their names.
    static func scheduleSteps(_ entry: Declaration.Entry, _ current: AccountState.Topic?) -> [Step]
    {
        let queue = entry.topic.name
        let existing = current?.schedules ?? [:]
        return Set(entry.schedules.keys).union(existing.keys).sorted().map { name -> Step in
            let target = "schedule \(queue)/\(name)"
            guard let new = entry.schedules[name] else {
                let request = Request(.deleteSchedule, queue, schedule: name, in: .delete)
                return Step(action: .delete, target: target, requests: [request])
            }
            let body = ScheduleRequest.table.encode(new)
            let request = Request(.setSchedule, queue, schedule: name, body: body, in: .schedule)
            guard let old = existing[name] else {
                return Step(
                    action: .create,
                    target: target,
                    details: new.yamlLines,
                    requests: [request]
                )
            }
            var step = Step(action: .update, target: target, requests: [request])
            for (before, after) in zip(old.yamlFields, new.yamlFields)
            where before.value != after.value {
                step.note(
                    before.key,
                    before.value ?? "default",
                    after.value ?? "default",
                    shrinks: false
                )
            }
            return step
        }
    }
}
