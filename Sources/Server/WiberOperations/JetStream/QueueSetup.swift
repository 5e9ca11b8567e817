import WiberBase
package import WiberClient
import WiberJSON
package import WiberJetStream
import WiberNodeClient
import WiberSQS
import WiberSubject

/// Creates, changes and deletes job queues, for the commands and the HTTP API.
///
/// A refusal is a ``ClientError`` with a remedy. Any other failure is a `WiberError`.
package struct QueueSetup: Sendable {
    /// An attempt fails only if another edit has succeeded.
    private static let editAttemptsMax = 16

    private let server: ConsumerClient

    /// Creates a value that acts as the client's user.
    package init(_ client: WiberClient) { server = ConsumerClient(client) }

    /// Creates or completes a queue, and fails if it exists with other settings.
    ///
    /// `given` has the settings from which `plan` was made. The result is the queue's actual plan.
    @discardableResult
    package func add(_ plan: QueuePlan, given: [String: String]) async throws -> QueuePlan {
        let name = plan.topic.name.text
        guard server.explains else {
            throw ClientError.failed(.unsupported, "Job queues need a Wiber server.")
        }
        do {
            try await send(plan.requests, to: name)
            return plan
        } catch ClientError.failed(.exists, let text) {
            let current: QueuePlan
            do {
                current = try await settings(of: name)
            } catch ClientError.failed(.noConsumer, _) {
                return try await complete(name, given: given)
            } catch ClientError.failed(.badState, _) {
                throw ClientError.failed(
                    .exists,
                    "Topic \(name) already exists, and is not an active job queue. If it is an"
                        + " inert copy of a queue, run `wiber topic activate \(name)` first."
                        + " Otherwise, choose another name."
                )
            } catch {
                throw ClientError.failed(.exists, text)
            }
            throw ClientError.failed(
                .exists,
                "Queue \(name) already exists with other settings. \(Self.advice(current, plan))"
            )
        }
    }

    /// Adds the consumer to a queue that lacks it, such as a restored one.
    ///
    /// The topic keeps its settings, except that it gets subjects if it has none.
    private func complete(_ name: String, given: [String: String]) async throws -> QueuePlan {
        let stream = try await stream(name, isCurrent: true)
        let needsSubjects = stream.texts("subjects").isEmpty
        var topic = try Self.plan(name, stream, consumer: JSONObject()).topic
        var plan: QueuePlan
        do {
            let key = topic.stream.queue.map { ["key": $0.keyText, "fifo": "false"] }
            let first = QueueNotes.firstSettings(of: topic)
            let fifo = topic.stream.queue?.isFIFO == true ? QueueChanges.fifo : nil
            let defaults = try QueuePlan(name, first ?? fifo ?? key ?? [:])
            if needsSubjects { topic.subjects = defaults.topic.subjects }
            plan = QueuePlan(topic: topic, consumer: defaults.consumer)
            try plan.change(given)
        } catch {
            throw ClientError.failed(.exists, "Cannot complete queue \(name). \(error.text)")
        }
        if needsSubjects { topic.subjects = plan.topic.subjects }
        guard plan.topic == topic else {
            throw ClientError.failed(
                .exists,
                "Queue \(name) is incomplete, and has other settings. Complete it with"
                    + " `wiber queue add \(name)`, and then change it with `wiber queue edit`."
            )
        }
        let update = plan.updates.filter { needsSubjects && $0.endpoint == .streamUpdate }
        try await send(update + plan.requests.filter(\.endpoint.isConsumerRequest), to: name)
        return plan
    }

    /// Says how an existing queue differs from the wanted one, and what to do.
    private static func advice(_ current: QueuePlan, _ wanted: QueuePlan) -> String {
        let isFIFO = current.topic.stream.queue?.isFIFO == true
        let fixed = ["key", "ids", "fifo"] + (isFIFO ? [] : ["dedup_scope"])
        var differences = ""
        for setting in QueueSetting.all {
            let old = current.text(of: setting)
            let new = wanted.text(of: setting)
            guard old != new, !new.isEmpty else { continue }
            guard !fixed.contains(setting.name) else {
                let subject = setting.name == "key" ? "key" : "setting \(setting.name)"
                return "Its \(subject) is \(old), not \(new), and cannot be changed. Choose another"
                    + " name."
            }
            differences += "The setting \(setting.name) is \(old), not \(new). "
        }
        guard !differences.isEmpty else { return "`wiber export` shows them." }
        return differences + "Change it with `wiber queue edit`, or choose another name."
    }

    /// Returns the sentences that say why a queue is or is not starting jobs.
    package func explanation(of name: String, hasWorkers: Bool) async throws -> String? {
        let info = try await server.send(
            .info(topic: name, consumer: JobQueue.consumerName.text, explains: true)
        )
        if !hasWorkers, info.text("wiber_condition") == "worker_busy" {
            return "The queue knows no connected worker. Start one, for example with `wiber work`."
        }
        // The server describes the queue's consumer, of which a queue's user need not know.
        return info.text("wiber_explanation")?
            .replacing("`wiber consumer keys`", with: "`wiber queue keys`")
            .replacing("The consumer ", with: "The queue ")
    }

    /// Returns the settings of a queue; with `isCurrent`, the meta leader must confirm them.
    package func settings(of name: String, isCurrent: Bool = false) async throws -> QueuePlan {
        let stream = try await stream(name, isCurrent: isCurrent)
        let info = try await server.send(
            .info(topic: name, consumer: JobQueue.consumerName.text, explains: false)
        )
        return try Self.plan(name, stream, consumer: info.object("config") ?? JSONObject())
    }

    private static func plan(
        _ name: String,
        _ stream: JSONObject,
        consumer: JSONObject
    ) throws -> QueuePlan {
        do {
            return try QueuePlan(name, stream: stream.bytes, consumer: consumer)
        } catch {
            throw ClientError.unexpected(error.text)
        }
    }

    /// Changes some settings of a queue, and keeps all others, also those of a simultaneous edit.
    package func edit(_ name: String, _ changes: [String: String]) async throws {
        // The error has no code of its own, and its text is quoted without the full stop.
        let conflict = String(APIError.settingsChanged.text.dropLast())
        for _ in 1..<Self.editAttemptsMax {
            do {
                return try await editOnce(name, changes)
            } catch ClientError.failed(_, let text) where text.contains(conflict) {
                continue
            }
        }
        try await editOnce(name, changes)
    }

    private func editOnce(_ name: String, _ changes: [String: String]) async throws {
        let (old, new) = try await check(changes, of: name)
        try await send(new.updates(from: old), to: name)
    }

    /// Returns a queue's settings before and after some changes, unless its jobs rule those out.
    @discardableResult
    package func check(
        _ changes: [String: String],
        of name: String
    ) async throws -> (old: QueuePlan, new: QueuePlan) {
        let old = try await settings(of: name, isCurrent: true)
        var new = old
        do { try new.change(changes) } catch { throw ClientError.failed(.badArguments, error.text) }
        if new.needsNoDelayedJobs(after: old) {
            let info = try await server.send(
                ConsumerRequest(.queueInfo, topic: name, consumer: nil)
            )
            guard info.object("jobs")?.number("delayed") == 0 else {
                throw ClientError.failed(
                    .badState,
                    "Cannot lower the delay of the ordered queue \(name): new jobs would overtake its"
                        + " delayed ones. Stop adding jobs, and wait until none is delayed."
                )
            }
        }
        if new.topic.subjects != old.topic.subjects { try await checkSchedules(against: new) }
        return (old, new)
    }

    /// Refuses subjects with which a schedule would miss all its runs.
    private func checkSchedules(against plan: QueuePlan) async throws {
        let name = plan.topic.name.text
        var query = ScheduleQuery()
        repeat {
            let payload = ScheduleQuery.table.encode(query)
            let request = ConsumerRequest(
                .scheduleList,
                topic: name,
                consumer: nil,
                payload: payload
            )
            let page = try SchedulePage.table.decode(await server.send(request).bytes)
            for schedule in page.schedules where !schedule.isPaused {
                let subject = schedule.settings.subject
                if plan.topic.subjects.contains(where: {
                    Subject.overlaps($0.utf8, Array(subject.utf8))
                }) {
                    continue
                }
                throw ClientError.failed(
                    .badState,
                    "Cannot change the subjects of queue \(name): schedule \(schedule.name) adds jobs"
                        + " on \(subject). Keep that subject, or pause the schedule and change it later."
                )
            }
            query.after = page.next
        } while !query.after.isEmpty
    }

    /// Deletes a queue with all its jobs and schedules, but never an ordinary topic.
    package func remove(_ name: String) async throws {
        _ = try await stream(name, isCurrent: true)
        try await server.send(ConsumerRequest(.streamDelete, topic: name, consumer: nil))
    }

    private func stream(_ name: String, isCurrent: Bool) async throws -> JSONObject {
        let info = try await server.send(.stream(name, isCurrent: isCurrent && server.explains))
        guard let config = info.object("config"),
            config.object("metadata")?.text(QueueMetadata.markKey.text) == "jobs"
        else {
            throw ClientError.failed(
                .badState,
                "Topic \(name) is not an active job queue. If it is a standby, connect to the"
                    + " primary. Otherwise, see `wiber topic info \(name)`."
            )
        }
        return config
    }

    private func send(_ requests: [QueuePlan.Request], to name: String) async throws {
        for request in requests {
            let consumer = request.endpoint.isConsumerRequest ? JobQueue.consumerName.text : nil
            try await server.send(
                ConsumerRequest(
                    request.endpoint,
                    topic: name,
                    consumer: consumer,
                    payload: request.payload
                )
            )
        }
    }
}
