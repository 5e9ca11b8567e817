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

        init(of name: String, topic: TopicReport?, with server: WiberClient) async throws {
            info = try await QueueCall.info(of: name).send(with: server)
            bytes = topic?.bytes
            diskBytes = topic?.disk?.totalBytes
        }

        var json: String {
            var object = JSONObject(QueueInfo.table.encode(info)) ?? JSONObject()
            if let bytes { object.set("bytes", bytes) }
            if let diskBytes { object.set("disk_bytes", diskBytes) }
            return String(decoding: object.bytes, as: UTF8.self)
        }
    }

    struct List: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "ls",
            abstract: "List the queues, and count their jobs.",
            discussion: """
                OLDEST is the time of the oldest job that is waiting, running or retrying. SIZE is the \
                size of the stored jobs, and DISK is the size of one replica on disk.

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
                if let reason = topic.inertReason {
                    Terminal.printError(
                        Terminal.safe("Queue \(topic.name) is not listed. \(reason)")
                    )
                    continue
                }
                do {
                    queues.append(try await Overview(of: topic.name, topic: topic, with: server))
                } catch {
                    guard let failure = ClientError(reporting: error)?.failure else { throw error }
                    if failure.code != .noTopic { missing.append((topic.name, failure)) }
                }
            }
            // The text for an empty list would deny the inert queues.
            let namesInert = client.output == .text && topics.contains { $0.inertReason != nil }
            if !queues.isEmpty || missing.isEmpty && !namesInert { print(queues) }
            guard let failure = missing.first?.failure else { return }
            let names = Terminal.safe(missing.map(\.name).joined(separator: ", "))
            throw ClientError.failed(failure.code, "The list lacks \(names). \(failure.error)")
        }

        private func print(_ queues: [Overview]) {
            guard client.output == .text else {
                return Terminal.say("[\(queues.map(\.json).joined(separator: ","))]")
            }
            guard !queues.isEmpty else {
                return Terminal.say("There are no queues. Create one with `wiber queue add NAME`.")
            }
            let heading = [
                "QUEUE", "DELAYED", "WAITING", "RUNNING", "RETRYING", "DEAD", "WORKERS",
                "SCHEDULES", "SIZE",
                "DISK", "OLDEST", "STATUS",
            ]
            let rows = queues.map { queue -> [String] in
                let info = queue.info
                let counts = JobText.rows(of: info.jobs).compactMap(\.value)
                let details: [String?] = [
                    Units.count(info.workers), Units.count(info.schedules),
                    queue.bytes.map { Units.bytes($0) },
                    queue.diskBytes.map { Units.bytes($0) }, info.oldest.map(JobText.relative),
                    WorkerText.status(of: info),
                ]
                return [info.name] + counts + details.map { $0 ?? "-" }
            }
            Table(
                columns: [.text] + Array(repeating: .number, count: 9) + [.label, .label],
                rows: [heading] + rows
            ).print()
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
            try await client.guarded {
                hasWorkers = try await client.connected(as: "queue") { server in
                    let topic = client.topicReport(named: queue)
                    let overview = try await Overview(of: queue, topic: topic, with: server)
                    print(overview)
                    return overview.info.workers > 0
                }
            }
            guard client.output == .text else { return }
            do {
                try await client.connected(as: "queue") { [hasWorkers] in
                    try await printSettings(QueueSetup($0), hasWorkers: hasWorkers)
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
            let rows: [DetailSection.Row] = [
                ("Paused", WorkerText.pause(of: info)),
                ("Workers", WorkerText.summary(of: info)),
                ("Key", info.keyToken == 0 ? "none" : "subject:\(info.keyToken)"),
                ("Schedules", Units.count(info.schedules)),
                ("Oldest job", info.oldest.map(JobText.exact)),
                ("Size", overview.bytes.map { Units.bytes($0) }),
                ("Size on disk", overview.diskBytes.map { Units.bytes($0) }),
            ]
            DetailSection.print([
                DetailSection.lines("Queue \(queue)", rows),
                DetailSection.lines("Jobs", JobText.rows(of: info.jobs)),
            ])
        }

        private func printSettings(_ setup: QueueSetup, hasWorkers: Bool) async throws {
            let plan = try await setup.settings(of: queue)
            let explanation = try await setup.explanation(of: queue, hasWorkers: hasWorkers)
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
