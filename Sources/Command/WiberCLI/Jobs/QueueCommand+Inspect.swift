import ArgumentParser
import WiberBase
import WiberClient
import WiberJetStream
import WiberManagementAPI
import WiberNodeClient
import WiberOperations
import WiberTerminal

extension QueueCommand {
    struct List: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "ls",
            abstract: "List the queues, and count their jobs.",
            discussion: """
                OLDEST is the time of the oldest job that is waiting, running or retrying.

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
            var queues: [QueueInfo] = []
            var missing: [(name: String, failure: APIFailure)] = []
            for topic in topics {
                if let reason = topic.inertReason {
                    Terminal.printError(
                        Terminal.safe("Queue \(topic.name) is not listed. \(reason)")
                    )
                    continue
                }
                do {
                    queues.append(try await QueueCall.info(of: topic.name).send(with: server))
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

        private func print(_ queues: [QueueInfo]) {
            guard client.output == .text else {
                let texts = queues.map {
                    String(decoding: QueueInfo.table.encode($0), as: UTF8.self)
                }
                return Terminal.say("[\(texts.joined(separator: ","))]")
            }
            guard !queues.isEmpty else {
                return Terminal.say("There are no queues. Create one with `wiber queue add NAME`.")
            }
            let heading = [
                "QUEUE", "DELAYED", "WAITING", "RUNNING", "RETRYING", "DEAD", "SCHEDULES", "OLDEST",
            ]
            let rows = queues.map { queue -> [String] in
                let counts = JobText.rows(of: queue.jobs).compactMap(\.value)
                let oldest = queue.oldest.map(JobText.relative) ?? "-"
                return [queue.name] + counts + [Units.count(queue.schedules), oldest]
            }
            Table(
                columns: [.text, .number, .number, .number, .number, .number, .number, .label],
                rows: [heading] + rows
            ).print()
        }
    }

    struct Info: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "info",
            abstract: "Count a queue's jobs in each state, and show its settings.",
            discussion: """
                The last line says why jobs are or are not starting. The JSON has only the counts.

                Examples:
                  wiber queue info mail
                  wiber queue info mail --json
                """
        )

        @Argument(help: "The queue.", transform: ConsumerNames.name) var queue: String
        @OptionGroup var client: ClientOptions

        func run() async throws {
            try await client.show(.info(of: queue)) { info in
                let rows: [DetailSection.Row] = [
                    ("Key", info.keyToken == 0 ? "none" : "subject:\(info.keyToken)"),
                    ("Schedules", Units.count(info.schedules)),
                    ("Oldest job", info.oldest.map(JobText.exact)),
                ]
                DetailSection.print([
                    DetailSection.lines("Queue \(queue)", rows),
                    DetailSection.lines("Jobs", JobText.rows(of: info.jobs)),
                ])
            }
            guard client.output == .text else { return }
            do {
                try await client.connected(as: "queue") { try await printSettings(QueueSetup($0)) }
            } catch {
                // A user may have the permission for the counts only.
                let reason = ClientError(reporting: error)?.failure.error ?? "\(error)"
                Terminal.printError(Terminal.safe("Cannot show the settings. \(reason)"))
            }
        }

        private func printSettings(_ setup: QueueSetup) async throws {
            let plan = try await setup.settings(of: queue)
            let explanation = try await setup.explanation(of: queue)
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
