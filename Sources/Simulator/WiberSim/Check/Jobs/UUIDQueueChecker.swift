import WiberBase
import WiberNode

/// Follows the jobs of a queue with `ids: uuid` through its log, its replies and its deliveries
/// (docs/design/jobs.md#job-uuids, docs/design/jobs.md#job-times,
/// docs/design/jobs.md#complete-purges).
final class UUIDQueueChecker {
    /// A job that the committed log has stored.
    final class Job {
        let uuid: String
        /// The `Nats-Msg-Id` of its publish.
        let id: String
        let origin: Sequence
        let created: Timestamp
        /// The sequence of its newest form.
        var sequence: Sequence
        var firstDelivery: String?
        /// The true time at which a client first learned that a purge has removed it.
        var purgedAt = UInt64.max

        init(_ uuid: String, _ first: Message) {
            self.uuid = uuid
            id = NATSHeaders.text(of: .id, in: first.body.headers) ?? ""
            origin = first.sequence
            created = first.time
            sequence = first.sequence
        }
    }

    static let queue = "uuids"
    private static let uuidCheck = "job UUIDs"
    private static let timeCheck = "job times"
    private static let purgeCheck = "complete purges"

    private(set) var jobs: [Job] = []
    private var jobsByUUID: [String: Job] = [:]
    /// Whether a purge was sent, which may have freed an ID without a reply.
    private var mayBePurged = false

    /// Checks an entry of the queue, when the first node applies it.
    func committed(_ chunk: Chunk, _ view: GroupView, _ world: World) {
        world.history.count(chunk, ofQueue: Self.queue, world.checker)
        chunk.forEachMessage { message in
            if !message.body.isRemnant { add(message, world) }
            return true
        }
        world.checker.consumers.committed(chunk, view, world)
    }

    private func add(_ message: Message, _ world: World) {
        let uuid = NATSHeaders.text(of: .jobID, in: message.body.headers) ?? ""
        let name = "message \(message.sequence) with the ID \(uuid)"
        if let origin = message.body.jobOrigin {
            let isSame = jobsByUUID[uuid]?.origin == origin
            require(isSame, Self.uuidCheck, "\(name) is a form of another job", world)
            jobsByUUID[uuid]?.sequence = message.sequence
            return
        }
        let job = Job(uuid, message)
        require(jobsByUUID[uuid] == nil, Self.uuidCheck, "\(name) repeats a UUID", world)
        let hasTime = JobUUID(text: uuid.utf8)?.created == job.created
        require(hasTime, Self.uuidCheck, "\(name) has another timestamp", world)
        let isNew = mayBePurged || !jobs.contains { $0.id == job.id }
        require(isNew, Self.uuidCheck, "\(name) is a duplicate of \(job.id)", world)
        jobs.append(job)
        jobsByUUID[uuid] = job
    }

    /// Checks the acknowledgement of a publish that was sent at the true time `start`.
    func acknowledged(
        _ id: String,
        as sequence: UInt64?,
        _ reply: NATSSession.Message,
        since start: UInt64,
        _ world: World
    ) {
        let uuid = String(reply.header("Wiber-Job-Id") ?? "")
        guard let job = jobsByUUID[uuid], job.id == id, job.origin.rawValue == sequence else {
            return require(false, Self.uuidCheck, "the reply to \(id) names '\(uuid)'", world)
        }
        let text = "\(id) is a duplicate of \(uuid), whose ID a purge has freed"
        require(start <= job.purgedAt, Self.purgeCheck, text, world)
    }

    /// Checks a job for a pull with `wiber_times` that was sent at the true time `start`.
    func delivered(_ message: NATSSession.Message, since start: UInt64, _ world: World) {
        let uuid = String(message.header("Wiber-Job-Id") ?? "")
        guard let job = jobsByUUID[uuid] else {
            return require(false, Self.uuidCheck, "a worker gets the unknown job \(uuid)", world)
        }
        require(start <= job.purgedAt, Self.purgeCheck, "\(uuid) returns after a purge", world)
        let created = message.header("Wiber-Job-Created").flatMap { UInt64($0) }
        let isCreated = created == job.created.rawValue
        require(isCreated, Self.timeCheck, "\(uuid) was not created at \(created ?? 0)", world)
        let first = String(message.header("Wiber-First-Delivery") ?? "")
        let earlier = job.firstDelivery ?? first
        let text = "the first delivery of \(uuid) changes from '\(earlier)' to '\(first)'"
        require(first == earlier && UInt64(first) ?? 0 > 0, Self.timeCheck, text, world)
        if job.firstDelivery != nil { world.statistics.features.jobs.timedDeliveries += 1 }
        job.firstDelivery = first
    }

    /// Notes a purge of the running jobs and the IDs, and returns the check for its confirmation.
    func willPurge() -> (World) -> Void {
        mayBePurged = true
        return { [self, earlier = jobs] world in
            let live = world.history.topic(Self.queue).live
            for job in earlier where job.purgedAt == .max {
                job.purgedAt = world.now
                let isGone = live[job.sequence.rawValue] == nil
                require(isGone, Self.purgeCheck, "\(job.uuid) outlasts a purge", world)
            }
        }
    }

    private func require(_ condition: Bool, _ check: String, _ text: String, _ world: World) {
        if !condition { world.checker.now = world.now }
        world.checker.require(condition, check, "in queue \(Self.queue), \(text)")
    }
}
