import ArgumentParser
import WiberBase
import WiberClient
import WiberJSON
import WiberJetStream
import WiberManagementAPI
import WiberNodeClient
import WiberOperations
import WiberTerminal

extension QueueCommand {
    /// The counts of a queue, with the details that the user's permissions allow.
    private struct Overview {
        let info: QueueInfo
        let bytes, diskBytes: UInt64?
        let deadQueue: String?
        /// The queues that have this one as their dead-letter queue.
        let sources: [String]
        /// The active move task.
        private(set) var task: MoveTask?

        init(
            of name: String,
            topic: TopicReport?,
            sources: [String],
            with server: WiberClient
        ) async throws {
            info = try await QueueCall.info(of: name).send(with: server)
            bytes = topic?.bytes
            diskBytes = topic?.disk?.totalBytes
            deadQueue = topic?.queue?.deadQueue
            self.sources = sources
            // A task outlives the last source of its queue.
            guard !sources.isEmpty || deadQueue == nil && info.moving > 0 else { return }
            do {
                task = try await QueueCall.moves(of: name).send(with: server).active
            } catch  where ClientError(reporting: error)?.failure.code == .forbidden {
                Terminal.printError("This user may not list the move tasks of queue \(name).")
            }
        }

        /// The counts without the moving jobs, which the API counts as dead.
        var counts: JobCounts {
            var counts = info.jobs
            counts.dead = info.stayingDeadCount
            return counts
        }

        /// The words in the column STATUS.
        var status: String {
            var own = info
            // A dead-letter queue usually has no workers.
            if !sources.isEmpty { own.noWorkerSince = nil }
            let words = [
                WorkerText.status(of: own), info.moveProblem.isEmpty ? nil : "MOVES BLOCKED",
                info.stuckWorkflows == 0 ? nil : "STUCK WORKFLOWS", MoveText.role(sources),
            ]
            let notable = words.compactMap(\.self).filter { $0 != "ok" }
            return notable.isEmpty ? "ok" : notable.joined(separator: ", ")
        }

        /// The sentences about the jobs that are leaving the queue.
        var notes: [String] {
            let moving = "Queue \(info.name) is moving \(Units.count(info.moving, "job"))."
            let notes = [
                task.map { "Queue \(info.name) has the move task \(MoveText.summary(of: $0))." },
                info.moving == 0 ? nil : moving + MoveText.blockage(info.moveProblem),
            ]
            return notes.compactMap(\.self)
        }

        var json: String {
            var object = JSONObject(QueueInfo.table.encode(info)) ?? JSONObject()
            if let bytes { object.set("bytes", bytes) }
            if let diskBytes { object.set("disk_bytes", diskBytes) }
            object.set("dead_queue", deadQueue)
            if !sources.isEmpty { object.set("source_queues", sources) }
            if let task { object["move_task"] = MoveTask.table.encode(task) }
            return String(decoding: object.bytes, as: UTF8.self)
        }
    }

    struct List: AsyncParsableCommand {
        private typealias Answer = (name: String, result: Result<Overview, any Error>)

        /// The number of queues that are asked at once.
        private static let requestsMax = 16

        static let configuration = CommandConfiguration(
            commandName: "ls",
            abstract: "List the queues, and count their jobs.",
            discussion: """
                OLDEST is the time of the oldest job that is waiting, running or retrying. SIZE is the \
                size of the stored jobs, and DISK is the size of one replica on disk. Jobs that are \
                moving to another queue are counted below the table, and not as DEAD. The column \
                BLOCKED appears if any job waits for other jobs.

                Examples:
                  wiber queue ls
                  wiber queue ls --json
                """,
            aliases: ["list"]
        )

        @OptionGroup var client: ClientOptions

        func run() async throws {
            try await client.guarded {
                let topics = try [TopicReport](
                    json: TopicClient(servers: client.server).topicsJSON()
                )
                try await client.connected(as: "queue") { server in
                    try await list(topics.filter { $0.kind == TopicKind.queue.rawValue }, server)
                }
            }
        }

        private func list(_ topics: [TopicReport], _ server: WiberClient) async throws {
            var queues: [Overview] = []
            var missing: [(name: String, failure: APIFailure)] = []
            for topic in topics {
                guard let reason = topic.inertReason else { continue }
                Terminal.printError(Terminal.safe("Queue \(topic.name) is not listed. \(reason)"))
            }
            for (name, result) in await Self.overviews(of: topics, server) {
                do {
                    queues.append(try result.get())
                } catch {
                    guard let failure = ClientError(reporting: error)?.failure else { throw error }
                    if failure.code != .noTopic { missing.append((name, failure)) }
                }
            }
            // The text for an empty list would deny the inert queues.
            let namesInert = client.output == .text && topics.contains { $0.inertReason != nil }
            if !queues.isEmpty || missing.isEmpty && !namesInert { print(queues) }
            guard let failure = missing.first?.failure else { return }
            let names = Terminal.safe(missing.map(\.name).joined(separator: ", "))
            throw ClientError.failed(failure.code, "The list lacks \(names). \(failure.error)")
        }

        /// Asks for several active queues at a time, and returns the answers in their order.
        private static func overviews(
            of topics: [TopicReport],
            _ server: WiberClient
        ) async -> [Answer] {
            let sources = Dictionary(grouping: topics) { $0.queue?.deadQueue }
            return await withTaskGroup(of: (Int, Answer).self) { group in
                var answers: [(Int, Answer)] = []
                for (index, topic) in topics.filter({ $0.inertReason == nil }).enumerated() {
                    if index >= requestsMax, let done = await group.next() { answers.append(done) }
                    let names = sources[topic.name]?.map(\.name) ?? []
                    group.addTask { (index, await answer(for: topic, sources: names, server)) }
                }
                for await done in group { answers.append(done) }
                return answers.sorted { $0.0 < $1.0 }.map(\.1)
            }
        }

        private static func answer(
            for topic: TopicReport,
            sources: [String],
            _ server: WiberClient
        ) async -> Answer {
            let name = topic.name
            do {
                let queue = try await Overview(
                    of: name,
                    topic: topic,
                    sources: sources,
                    with: server
                )
                return (name, .success(queue))
            } catch {
                return (name, .failure(error))
            }
        }

        private func print(_ queues: [Overview]) {
            guard client.output == .text else {
                return Terminal.say("[\(queues.map(\.json).joined(separator: ","))]")
            }
            guard !queues.isEmpty else {
                return Terminal.say("There are no queues. Create one with `wiber queue add NAME`.")
            }
            let showsBlocked: Bool = queues.contains { $0.info.jobs.blocked > 0 }
            let heading: [String] =
                (showsBlocked ? ["QUEUE", "BLOCKED"] : ["QUEUE"]) + [
                    "DELAYED", "WAITING", "RUNNING", "RETRYING", "DEAD", "WORKERS", "SCHEDULES",
                    "SIZE", "DISK", "OLDEST", "STATUS",
                ]
            let rows = queues.map { queue -> [String] in
                let info = queue.info
                let counts: [String] = JobText.rows(of: queue.counts).compactMap {
                    $0.value ?? (showsBlocked ? "0" : nil)
                }
                let details: [String?] = [
                    Units.count(info.workers), Units.count(info.schedules),
                    queue.bytes.map { Units.bytes($0) },
                    queue.diskBytes.map { Units.bytes($0) }, info.oldest.map(JobText.relative),
                    queue.status,
                ]
                return [info.name] + counts + details.map { $0 ?? "-" }
            }
            Table(
                columns: [.text] + Array(repeating: .number, count: heading.count - 3) + [
                    .label, .text,
                ],
                rows: [heading] + rows
            ).print()
            for note in queues.flatMap(\.notes) { Terminal.say(Terminal.safe(note)) }
        }
    }

    struct Info: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "info",
            abstract: "Count a queue's jobs in each state, and show its settings.",
            discussion: """
                The last line says why jobs are or are not starting. The JSON omits the settings.

                Examples:
                  wiber queue info mail
                  wiber queue info mail --json
                """
        )

        @Argument(help: "The queue.", transform: ConsumerNames.name) var queue: String
        @OptionGroup var client: ClientOptions

        func run() async throws {
            var hasWorkers = true
            var isDeadQueue = false
            try await client.guarded {
                (hasWorkers, isDeadQueue) = try await client.connected(as: "queue") { server in
                    let overview = try await Overview(
                        of: queue,
                        topic: client.topicReport(named: queue),
                        sources: client.sources(of: queue),
                        with: server
                    )
                    print(overview)
                    return (overview.info.workers > 0, !overview.sources.isEmpty)
                }
            }
            guard client.output == .text else { return }
            do {
                try await client.connected(as: "queue") { [hasWorkers, isDeadQueue] in
                    try await printSettings(
                        QueueSetup($0),
                        hasWorkers: hasWorkers,
                        isDeadQueue: isDeadQueue
                    )
                }
            } catch {
                // A user may have the permission for the counts only.
                let reason = ClientError(reporting: error)?.failure.error ?? "\(error)"
                Terminal.printError(Terminal.safe("Cannot show the settings. \(reason)"))
            }
        }

        private func print(_ overview: Overview) {
            guard client.output == .text else { return Terminal.say(overview.json) }
            let info = overview.info
            let isIdle = !overview.sources.isEmpty && info.workers == 0
            let sources = overview.sources.joined(separator: ", ")
            let moving = Units.count(info.moving)
            let moves: [DetailSection.Row] = [
                ("Moving", info.moving == 0 ? nil : moving),
                ("Moves blocked", JobText.given(info.moveProblem)),
            ]
            let rows: [DetailSection.Row] = [
                ("Paused", WorkerText.pause(of: info)),
                ("Workers", isIdle ? "0" : WorkerText.summary(of: info)),
                ("Dead jobs go to", overview.deadQueue),
                ("Dead jobs come from", JobText.given(sources)),
                ("Move task", overview.task.map(MoveText.summary)),
                ("Key", info.keyToken == 0 ? "none" : "subject:\(info.keyToken)"),
                ("Stuck workflows", stuckWorkflows(in: info)),
                ("Schedules", Units.count(info.schedules)),
                ("Oldest job", info.oldest.map(JobText.exact)),
                ("Size", overview.bytes.map { Units.bytes($0) }),
                ("Size on disk", overview.diskBytes.map { Units.bytes($0) }),
            ]
            DetailSection.print([
                DetailSection.lines("Queue \(queue)", rows),
                DetailSection.lines("Jobs", JobText.rows(of: overview.counts) + moves),
            ])
        }

        private func stuckWorkflows(in info: QueueInfo) -> String? {
            guard info.stuckWorkflows > 0 else { return nil }
            return "\(Units.count(info.stuckWorkflows)), which"
                + " `\(shell: "wiber workflow ls \(queue) --state stuck")` lists"
        }

        private func printSettings(
            _ setup: QueueSetup,
            hasWorkers: Bool,
            isDeadQueue: Bool
        ) async throws {
            let plan = try await setup.settings(of: queue)
            let advice =
                "A dead-letter queue needs no workers. Send its jobs back with `\(shell: "wiber queue move \(queue)")`."
            let explanation =
                isDeadQueue && !hasWorkers
                ? advice : try await setup.explanation(of: queue, hasWorkers: hasWorkers)
            let hasKeys = plan.topic.stream.queue?.keyToken != 0
            let hidden = hasKeys ? ["key"] : ["key", "ordered", "key_in_flight", "key_rate"]
            let rows: [DetailSection.Row] = QueueSetting.all.filter { !hidden.contains($0.name) }
                .map { ($0.name, JobText.given(plan.text(of: $0))) }
            Terminal.say("")
            DetailSection.print([DetailSection.lines("Settings", rows)])
            if let explanation { Terminal.say("\n" + Terminal.safe(explanation)) }
        }
    }
}
