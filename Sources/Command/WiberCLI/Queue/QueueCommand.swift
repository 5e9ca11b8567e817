import ArgumentParser
import WiberBase
import WiberJetStream
import WiberManagementAPI
import WiberOperations
import WiberSQS
import WiberTerminal

/// The command `wiber queue`.
struct QueueCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "queue",
        abstract: "Create, inspect, change, pause and delete job queues.",
        discussion: """
            A queue gives each job to one worker, retries a failed job, and keeps a job that has \
            used all its attempts. Any NATS client can publish jobs, and can pull them from the \
            consumer `workers`.

            Examples:
              wiber queue add mail --key subject:2
              wiber queue edit mail --attempts 5
            """,
        subcommands: [
            List.self, Info.self, Workers.self, Create.self, Edit.self, Pause.self, Resume.self,
            Keys.self,
            Key.self, Move.self, Tasks.self, Purge.self, Delete.self,
        ]
    )

    struct Create: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "add",
            abstract: "Create a job queue with replicas and retries.",
            discussion: """
                By default, a job gets 20 attempts in about ten hours. The key cannot be changed \
                later. Repeating the command completes a queue whose creation was interrupted, \
                and otherwise changes nothing.

                The command also completes a queue that was restored with --no-consumers. That \
                queue keeps its key and its limits, and gets the default subjects if it has none.

                Examples:
                  wiber queue add mail
                  wiber queue add mail --key subject:2 --key-rate 10/s
                  wiber queue add billing --key subject:2 --ordered --retry 1m..1h
                  wiber queue add celery --sqs --ack-wait 30m
                  wiber queue add orders.fifo --sqs --dedup-content
                """,
            aliases: ["create", "new"]
        )
        @Argument(help: "The queue's name. With --sqs, NAME.fifo creates the FIFO queue NAME~fifo.")
        var queue: String
        @Flag(help: "Start from the settings that CreateQueue of the SQS API gives a queue.")
        var sqs = false
        @OptionGroup var options: QueueOptions
        @OptionGroup var client: ClientOptions

        private var settings: [String: String] {
            var standard = sqs ? QueueChanges.standard : [:]
            if sqs, hasFIFOName { standard = QueueChanges.fifo }
            // The two settings stand for the same limit.
            if options.settings["ordered"] == "true" { standard["key_in_flight"] = nil }
            return standard.merging(options.settings) { $1 }
        }

        /// The topic for a name that ends with `.fifo`.
        private var fifoName: String? {
            guard sqs, let name = QueueName(queue.utf8), name.isFIFO else { return nil }
            return name.topic.text
        }

        private var hasFIFOName: Bool { (fifoName ?? queue).hasSuffix(QueuePlan.fifoEnd) }

        func validate() throws {
            if sqs, let isFIFO = options.settings["fifo"], isFIFO != "\(hasFIFOName)" {
                throw ValidationError(
                    "SQS clients know a FIFO queue by a name that ends with .fifo. Choose the name"
                        + " accordingly, and leave out --fifo and --no-fifo."
                )
            }
            _ = try plan()
        }

        func run() async throws {
            var plan = try plan()
            try await client.withQueueSetup {
                plan = try await $0.create(plan.topic.name.text, settings)
            }
            switch client.output {
            case .text: Terminal.say(QueueAdvice(plan.topic).text)
            case .json: Terminal.printJSON(Done())
            }
            plan.warnOfEndlessAttempts()
        }

        private func plan() throws -> QueuePlan {
            let name = try fifoName ?? ConsumerNames.name(queue)
            do { return try QueuePlan(name, settings) } catch {
                throw ValidationError(error.text)
            }
        }
    }

    struct Edit: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "edit",
            abstract: "Change the settings of a job queue.",
            discussion: """
                A setting that is not passed keeps its value. The key cannot be changed. A shorter \
                --dead-max-age or --expire-after also applies to the stored jobs, so it needs a \
                confirmation.

                Examples:
                  wiber queue edit mail --attempts 5 --retry 1s..1m
                  wiber queue edit mail --key-rate none
                  wiber queue edit mail --attempts 5 --dead-queue mail-dead
                """,
            aliases: ["update"]
        )
        @Argument(help: "The queue.", transform: ConsumerNames.name) var queue: String
        @OptionGroup var options: QueueOptions
        @OptionGroup var confirmation: Confirmation
        @OptionGroup var client: ClientOptions

        func validate() throws {
            guard options.settings.isEmpty else { return }
            throw ValidationError("Pass at least one setting to change, such as --attempts 5.")
        }

        func run() async throws {
            try await client.withQueueSetup { setup in
                try await confirmation.send(for: client) {
                    try await setup.change(queue, options.settings, isConfirmed: $0 != nil)
                }
            }
            client.report("Changed queue \(queue).")
            guard options.settings["dead_queue"] != nil || options.settings["attempts"] == "none"
            else { return }
            // The change is made, so a failure to read it back is not the command's failure.
            let plan = try? await client.connected(as: "queue") {
                try await QueueSetup($0).settings(of: queue)
            }
            plan?.warnOfEndlessAttempts()
        }
    }

    struct Delete: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "rm",
            abstract: "Delete a job queue with all its jobs and schedules.",
            discussion: """
                This also deletes blocked, delayed and dead jobs, and cannot be undone. If it is the \
                dead-letter queue of other queues, those keep their dead jobs until it exists again.

                Examples:
                  wiber queue rm mail --yes
                """,
            aliases: ["delete", "del"]
        )
        @Argument(help: "The queue.", transform: ConsumerNames.name) var queue: String
        @OptionGroup var confirmation: Confirmation
        @OptionGroup var client: ClientOptions

        func run() async throws {
            let sources = client.sources(of: queue)
            let role = MoveText.role(sources).map { ", although it is the \($0)" } ?? ""
            try confirmation.require(
                to: "permanently delete queue \(queue) with all its jobs\(role)",
                output: client.output
            )
            try await client.withQueueSetup { try await $0.remove(queue) }
            client.report("Deleted queue \(queue).")
            for source in sources {
                Terminal.printError(
                    "Warning: The dead jobs of queue \(source) cannot move now. Create queue"
                        + " \(queue) again, or run"
                        + " `\(shell: "wiber queue edit \(source) --dead-queue none")`."
                )
            }
        }
    }
}

extension ClientOptions {
    fileprivate func withQueueSetup(_ body: (QueueSetup) async throws -> Void) async throws {
        try await guarded {
            try await connected(as: "queue") { try await body(QueueSetup($0)) }
        }
    }
}
