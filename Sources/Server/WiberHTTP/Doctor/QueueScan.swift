import WiberBase
import WiberJSON
import WiberJetStream
import WiberNode
import WiberOperations
import WiberShardContext

/// The jobs and the schedules of job queues, as their leaders report them.
struct QueueScan: Sendable {
    /// The answers about one queue.
    struct Queue: Sendable {
        /// `nil` if the leader did not answer.
        var info: QueueInfo?
        /// The schedules that have missed a run, and the time at which each last did.
        var missed: [(name: String, time: Timestamp)] = []
        var lacksConsumer = false
        /// The newest move task, if this is a dead-letter queue.
        var lastTask: MoveTask?
        /// The main line of the reason why a job was handed back, if that happens too often.
        var releaseReason: String?
        /// The oldest stuck workflow, if the leader has named one.
        var stuckWorkflow: WorkflowStatus?
    }

    /// The maximum number of queues that get metrics.
    private static let labelledMax = 1_000

    var queues: [TopicName: Queue] = [:]

    /// Asks about the queues that are `chosen`, and have a leader.
    ///
    /// After `timeMax`, the scan sends no more requests.
    static func run(
        in snapshot: HealthSnapshot,
        chosen: (HealthSnapshot.Topic) -> Bool,
        timeMax: Duration = .seconds(10),
        send: @escaping @Sendable (AccountName, String, [UInt8]) async throws -> AdminOutcome
    ) async -> Self {
        let topics = snapshot.topics.filter { $0.isJobQueue && $0.hasLeader && chosen($0) }
        let deadQueues = Set(snapshot.topics.compactMap(\.deadQueue))
        let end = ContinuousClock.now + timeMax
        return await withTaskGroup(of: (TopicName, Queue).self) { group in
            var scan = Self()
            for (index, topic) in topics.enumerated() {
                if index >= JetStreamCalls.requestsMax, let (name, queue) = await group.next() {
                    scan.queues[name] = queue
                }
                let api = JetStreamCalls { try await send(topic.name.account, $0, $1) }
                let hasSources = deadQueues.contains(topic.name)
                group.addTask {
                    let queue = try? await read(topic, hasSources: hasSources, until: end, api)
                    return (topic.name, queue ?? Queue())
                }
            }
            for await (name, queue) in group { scan.queues[name] = queue }
            return scan
        }
    }

    private static func read(
        _ topic: HealthSnapshot.Topic,
        hasSources: Bool,
        until end: ContinuousClock.Instant,
        _ api: JetStreamCalls
    ) async throws -> Queue {
        func call(_ endpoint: Endpoint, _ payload: [UInt8] = []) async throws -> JSONObject {
            guard ContinuousClock.now < end else { throw CancellationError() }
            return try await api.call(endpoint.path(topic.name.name), payload)
        }
        // The snapshot also counts no consumer until a new leader has sent its first report.
        if topic.consumers == 0, try await call(.consumerNames).number("total") == 0 {
            return Queue(lacksConsumer: true)
        }
        var queue = Queue(info: try QueueInfo.table.decode(try await call(.queueInfo).bytes))
        if queue.info?.blockedSince != nil || queue.info?.failingReleases != nil {
            for state in [JobState.retrying, .running] where queue.releaseReason == nil {
                var query = JobQuery()
                (query.state, query.limit) = (state, 16)
                let reply = try? await call(.jobList, JobQuery.table.encode(query))
                queue.releaseReason = reply.flatMap { try? JobPage.table.decode($0.bytes) }?.jobs
                    .first { $0.releases > 0 && !$0.lastError.isEmpty }
                    .map { JobErrorText.summary(of: $0.lastError) }
            }
        }
        if queue.info?.stuckWorkflows != 0 {
            var query: JobQuery = JobQuery()
            query.workflows = .stuck
            query.limit = 1
            repeat {
                guard let reply = try? await call(.jobList, JobQuery.table.encode(query)),
                    let page = try? WorkflowPage.table.decode(reply.bytes)
                else { break }
                queue.stuckWorkflow = page.workflows.first
                query.from = page.next
            } while queue.stuckWorkflow == nil && query.from > 0
        }
        if hasSources {
            queue.lastTask = try MoveTasks.table.decode(try await call(.moveList).bytes).tasks.first
        }
        guard queue.info?.schedules != 0 else { return queue }
        var query: ScheduleQuery = .brief
        repeat {
            let reply = try await call(.scheduleList, ScheduleQuery.table.encode(query))
            let page = try SchedulePage.table.decode(reply.bytes)
            for schedule in page.schedules {
                if let time = schedule.lastMissed { queue.missed.append((schedule.name, time)) }
            }
            query.after = page.next
        } while !query.after.isEmpty
        return queue
    }

    /// Returns the counts of jobs and workers, and the age of the oldest job at the cluster time `now`.
    func metrics(at now: Timestamp) -> [Metric] {
        let known = queues.compactMapValues(\.info).sorted { $0.key < $1.key }
        return known.prefix(Self.labelledMax).flatMap { name, info -> [Metric] in
            var labels = [("queue", name.name.text)]
            if !name.account.isGlobal {
                labels.insert(("account", name.account.description), at: 0)
            }
            let counts: [(String, UInt64)] = [
                ("delayed", info.jobs.delayed), ("waiting", info.jobs.waiting),
                ("running", info.jobs.running), ("retrying", info.jobs.retrying),
                ("dead", info.stayingDeadCount), ("moving", info.moving),
                ("blocked", info.jobs.blocked),
            ]
            let jobs = counts.map { state, count in
                Metric.gauge("wiber_queue_jobs", "Jobs of the queue, by their state.", count)
                    .labelled(labels + [("state", state)])
            }
            let age = Metric.gauge(
                "wiber_queue_oldest_job_age_seconds",
                "Age of the oldest waiting, running or retrying job; 0 if there is none.",
                (now.rawValue - min(now, info.oldest ?? now).rawValue) / 1_000_000_000
            )
            let others = [
                age,
                .gauge(
                    "wiber_queue_workers",
                    "Workers that the queue's leader knows.",
                    info.workers
                ),
                .gauge(
                    "wiber_queue_paused",
                    "1 if the queue is paused, otherwise 0.",
                    info.isPaused ? 1 : 0
                ),
                .gauge(
                    "wiber_queue_stuck_workflows",
                    "Workflows of the queue that have a dead or a missing job.",
                    info.stuckWorkflows
                ),
            ]
            return jobs + others.map { $0.labelled(labels) }
        }
    }
}
