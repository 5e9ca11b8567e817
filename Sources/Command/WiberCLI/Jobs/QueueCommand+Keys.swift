import ArgumentParser
import WiberBase
import WiberClient
import WiberConsumer
import WiberJetStream
import WiberManagementAPI
import WiberNodeClient
import WiberOperations
import WiberTerminal

extension QueueCommand {
    struct Purge: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "purge",
            abstract: "Delete the jobs of one key, or of all keys.",
            discussion: """
                This includes blocked, delayed and dead jobs. Running jobs may finish, but get no \
                further attempt. Schedules and results stay. The command is safe to repeat.

                Examples:
                  wiber queue purge mail --key acme
                  wiber queue purge mail --running --ids --yes
                """
        )

        @Argument(help: "The queue.", transform: ConsumerNames.name) var queue: String
        @Option(help: "Delete only the jobs of this key.") var key: String?
        @Flag(help: "Also delete the running jobs at once, whose answers then have no effect.")
        var running = false
        @Flag(help: "Also free all IDs, so that no earlier job makes a new one a duplicate.")
        var ids = false
        @OptionGroup var confirmation: Confirmation
        @OptionGroup var client: ClientOptions

        func run() async throws {
            let owner = (key.map { "of key \($0) " } ?? "") + "in queue \(queue)"
            try confirmation.require(
                to: "permanently delete all jobs \(owner)",
                output: client.output
            )
            let options = QueuePurgeRequest(removesRunning: running, freesIDs: ids)
            try await client.show(.purge(key: key, in: queue, options)) { result in
                Terminal.say("Deleted \(Units.count(result.removed, "job")) \(owner).")
                if result.canceling > 0 {
                    Terminal.say(
                        "\(Units.count(result.canceling, "running job")) may still finish."
                    )
                }
                guard !result.schedules.isEmpty else { return }
                let names = Terminal.safe(result.schedules.joined(separator: ", "))
                Terminal.say(
                    "These schedules still add jobs: \(names). See"
                        + " `\(shell: "wiber schedule ls \(queue)")`."
                )
            }
        }
    }

    struct Keys: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "keys",
            abstract: "Show the keys with the largest backlogs, and what holds them back.",
            discussion: """
                The first table has the ten keys with the most waiting jobs. HELD BY names the limit \
                that keeps a key from its next turn. A key without one waits only for its turn, or \
                for a worker. A second table has the keys that are paused or have their own limits.

                A key that has only blocked, delayed or dead jobs is not listed. \
                `wiber queue key info` counts the jobs of any key.

                Examples:
                  wiber queue keys mail
                  wiber queue keys mail --json
                """
        )

        @Argument(help: "The queue.", transform: ConsumerNames.name) var queue: String
        @OptionGroup var client: ClientOptions

        func run() async throws {
            try await client.guarded { try await client.connected(as: "queue", show) }
        }

        private func show(with server: WiberClient) async throws {
            let report: KeyReport
            do {
                report = try await QueueCall.keys(of: queue).send(with: server)
            } catch ClientError.failed(.noConsumer, let text) {
                // An inert copy runs no consumers, even if it has them.
                let reason = client.topicReport(named: queue)?.inertReason
                throw ClientError.failed(reason == nil ? .noConsumer : .badState, reason ?? text)
            }
            let workers = try await ConsumerClient(server)
                .info(topic: queue, consumer: JobQueue.consumerName.text)
            guard workers.info.configuration.keySource != nil else {
                throw ClientError.failed(
                    .badState,
                    "Queue \(queue) has no keys. Create a queue with `wiber queue add NAME --key subject:2`."
                )
            }
            KeyReportText(report, of: .queue(queue), isPaused: workers.pausedUntil != nil)
                .print(as: client.output)
        }
    }

    struct Key: ParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "key",
            abstract: "Inspect, pause, resume or limit one key, such as a tenant.",
            discussion: """
                `wiber queue keys` lists the keys that have the largest backlogs, and those that \
                are paused or limited.

                Examples:
                  wiber queue key pause mail acme
                  wiber queue key limit mail acme --rate 10/s
                """,
            subcommands: [Key.Info.self, Pause.self, Resume.self, Limit.self]
        )
    }
}

extension QueueCommand.Key {
    /// The arguments that name a key.
    struct Names: ParsableArguments, CustomStringConvertible {
        @Argument(help: "The queue.", transform: ConsumerNames.name) var queue: String
        @Argument(help: "The key.") var key: String

        var description: String { "\(key) of queue \(queue)" }
    }

    struct Info: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "info",
            abstract: "Show a key's limits, and count its jobs.",
            discussion: """
                Examples:
                  wiber queue key info mail acme
                """
        )

        @OptionGroup var names: Names
        @OptionGroup var client: ClientOptions

        func run() async throws {
            try await client.show(.key(.keyInfo, names.key, in: names.queue)) { key in
                let rows: [DetailSection.Row] = [
                    ("Paused", key.isPaused ? "yes" : "no"),
                    ("Rate", key.rate),
                    ("Running at once", key.inFlight),
                    ("Weight", "\(key.weight)"),
                    ("Limits", key.hasOwnLimits ? "its own" : "the queue's"),
                ]
                let jobs = key.jobs.map { [DetailSection.lines("Jobs", JobText.rows(of: $0))] }
                DetailSection.print([DetailSection.lines("Key \(names)", rows)] + (jobs ?? []))
            }
        }
    }

    struct Pause: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "pause",
            abstract: "Start no further jobs of a key.",
            discussion: """
                The key's running jobs finish, and the queue still accepts new ones.

                Examples:
                  wiber queue key pause mail acme
                """
        )

        @OptionGroup var names: Names
        @OptionGroup var client: ClientOptions

        func run() async throws {
            try await client.show(.key(.keyPause, names.key, in: names.queue)) { _ in
                Terminal.say("Paused key \(names).")
            }
        }
    }

    struct Resume: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "resume",
            abstract: "End a key's pause.",
            discussion: """
                Examples:
                  wiber queue key resume mail acme
                """
        )

        @OptionGroup var names: Names
        @OptionGroup var client: ClientOptions

        func run() async throws {
            try await client.show(.key(.keyResume, names.key, in: names.queue)) { _ in
                Terminal.say("Resumed key \(names).")
            }
        }
    }

    struct Limit: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "limit",
            abstract: "Give a key its own rate, number of running jobs, or weight.",
            discussion: """
                Each limit may also be `unlimited`, or `default` for the queue's value. An omitted \
                limit stays as it is. A key with the weight 3 gets three turns for each turn of a \
                key with the default weight of 1, as far as its limits allow.

                Examples:
                  wiber queue key limit mail acme --rate 10/s --in-flight 5
                  wiber queue key limit mail acme --weight 3
                  wiber queue key limit mail acme --rate default
                """
        )

        @OptionGroup var names: Names
        @Option(help: "Start at most this many jobs, such as 10/s.") var rate: String?
        @Option(help: ArgumentHelp("Run at most n jobs at once.", valueName: "n"))
        var inFlight: String?
        @Option(help: ArgumentHelp("Give it n turns in each round, from 1 to 100.", valueName: "n"))
        var weight: String?
        @OptionGroup var client: ClientOptions

        func validate() throws {
            let given = [rate, inFlight, weight].compactMap(\.self)
            guard !given.isEmpty, !given.contains("") else {
                throw ValidationError("Give a value for --rate, --in-flight or --weight.")
            }
        }

        func run() async throws {
            try await client.show(
                .key(
                    .keyLimit,
                    names.key,
                    in: names.queue,
                    rate: rate,
                    inFlight: inFlight,
                    weight: weight
                )
            ) { key in
                let limits = "rate \(key.rate), in flight \(key.inFlight), weight \(key.weight)"
                Terminal.say("Limits of key \(names): \(limits).")
            }
        }
    }
}
