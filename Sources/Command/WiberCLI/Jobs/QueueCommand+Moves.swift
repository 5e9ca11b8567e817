import ArgumentParser
import WiberBase
import WiberClient
import WiberJetStream
import WiberManagementAPI
import WiberNodeClient
import WiberOperations
import WiberTerminal

extension QueueCommand {
    struct Move: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "move",
            abstract: "Send the jobs of a dead-letter queue back, or to another queue.",
            discussion: """
                This starts a move task, which continues without the command and through a failover. \
                The task moves the jobs that the queue has now, apart from blocked, delayed and dead \
                ones, and those of workflows. Each job keeps its ID, and gets all its attempts again.

                A queue has one task at a time. With --wait, the command has the exit statuses of \
                `wiber queue task wait`.

                Examples:
                  wiber queue move mail-dead --wait
                  wiber queue move mail-dead --to mail-slow --rate 10
                """
        )

        @Argument(help: "The dead-letter queue.", transform: ConsumerNames.name) var queue: String
        @Option(
            help: ArgumentHelp(
                "The queue that gets all jobs. (default: the source of each job)",
                valueName: "queue"
            ),
            transform: ConsumerNames.name
        )
        var to: String?
        @Option(
            help: ArgumentHelp(
                "Move at most n jobs a second, up to \(MoveRequest.rateMax). (default: no limit)",
                valueName: "n"
            )
        )
        var rate: UInt64?
        @Option(help: "The task's ID, which makes the command safe to repeat. (default: random)")
        var id: String?
        @Flag(help: "Wait until the task has ended.") var wait = false
        @OptionGroup var client: ClientOptions

        func run() async throws {
            try await client.guarded { try await client.connected(as: "queue", start) }
        }

        private func start(with server: WiberClient) async throws {
            let watch = MoveWatch(queue: queue, server: server, output: client.output)
            let random = String(UInt64.random(in: 1 << 46..<1 << 51), radix: 36)
            let name = id.flatMap { $0.isEmpty ? nil : $0 } ?? random
            let task = try await watch.send(.move(from: queue, to: to, rate: rate, id: name))
            guard task.destination.text == to ?? "", task.rate == rate ?? 0 else {
                throw ClientError.failed(
                    .exists,
                    "Queue \(queue) already has the move task \(name), with another destination or"
                        + " rate. Choose another --id."
                )
            }
            if task.state != .running, client.output == .text {
                Terminal.printError(
                    "The queue already had a task with this ID, so no new one has started."
                )
            }
            guard !wait, task.state == .running else {
                return try await watch.awaitEnd(of: task, within: nil)
            }
            guard client.output == .text else { return watch.printJSON(task) }
            Terminal.say(
                Terminal.safe(
                    "Task \(task.id) is moving \(Units.count(task.total, "job")) to"
                        + " \(MoveText.destination(of: task)). Wait for it with"
                        + " `\(shell: "wiber queue task wait \(queue)")`."
                )
            )
            await watch.printLeftovers()
        }
    }

    struct Tasks: ParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "task",
            abstract: "List, wait for or cancel the move tasks of a dead-letter queue.",
            discussion: """
                `wiber queue move` starts a task. A queue remembers its last \(MoveTasks.countMax).

                Examples:
                  wiber queue task ls mail-dead
                  wiber queue task cancel mail-dead
                """,
            subcommands: [Tasks.List.self, Wait.self, Cancel.self]
        )
    }
}

extension QueueCommand.Tasks {
    /// The arguments that name a task.
    struct Names: ParsableArguments {
        @Argument(help: "The dead-letter queue.", transform: ConsumerNames.name) var queue: String
        @Argument(help: "The task's ID. (default: the newest task)") var id: String?
    }

    struct List: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "ls",
            abstract: "List a queue's last move tasks, newest first.",
            discussion: """
                MOVED can stay below TOTAL, because workers can finish jobs meanwhile. PROBLEM says \
                why a task is blocked, has failed, or has left jobs in the queue.

                Examples:
                  wiber queue task ls mail-dead
                  wiber queue task ls mail-dead --json
                """,
            aliases: ["list"]
        )

        @Argument(help: "The dead-letter queue.", transform: ConsumerNames.name) var queue: String
        @OptionGroup var client: ClientOptions

        func run() async throws {
            try await client.show(.moves(of: queue)) { (list: MoveTasks) in
                guard list.tasks.isEmpty else { return MoveText.table(of: list.tasks).print() }
                Terminal.say(
                    "Queue \(queue) has no move tasks. Start one with"
                        + " `\(shell: "wiber queue move \(queue)")`."
                )
            }
        }
    }

    struct Wait: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "wait",
            abstract: "Wait until a move task has ended, and exit with its outcome.",
            discussion: """
                The wait continues through a failover. Standard error gets the reason if the task is \
                blocked, for example by a full destination.

                Exit statuses:
                  0  The task is completed.
                  1  The command failed.
                  2  The task has failed, and some jobs could not move.
                  3  The task was canceled.
                  4  The task has not ended within --timeout.

                Examples:
                  wiber queue task wait mail-dead --timeout 10m
                """
        )

        @OptionGroup var names: Names
        @Option(
            help: ArgumentHelp(
                "Stop waiting after this long, which does not cancel the task. (default: no limit)",
                valueName: "duration"
            )
        )
        var timeout: TimeArgument?
        @OptionGroup var client: ClientOptions

        func run() async throws {
            try await client.guarded { try await client.connected(as: "queue", wait) }
        }

        private func wait(with server: WiberClient) async throws {
            let watch = MoveWatch(queue: names.queue, server: server, output: client.output)
            try await watch.awaitEnd(of: watch.task(names.id), within: timeout?.duration)
        }
    }

    struct Cancel: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "cancel",
            abstract: "Stop a move task, and keep the remaining jobs in the queue.",
            discussion: """
                The jobs that have moved stay in their destinations, and up to 256 more can be on \
                their way. The command is safe to repeat. It exits with status 1 if the task has \
                already completed or failed.

                Examples:
                  wiber queue task cancel mail-dead
                """
        )

        @OptionGroup var names: Names
        @OptionGroup var client: ClientOptions

        func run() async throws {
            try await client.guarded { try await client.connected(as: "queue", cancel) }
        }

        private func cancel(with server: WiberClient) async throws {
            let watch = MoveWatch(queue: names.queue, server: server, output: client.output)
            let id = try await watch.task(names.id).id
            let task = try await watch.send(.cancelMove(id, in: names.queue))
            guard task.state == .canceling || task.state == .canceled else {
                throw ClientError.failed(
                    .badState,
                    "Cannot cancel task \(id): it has already \(task.state.rawValue), and has moved"
                        + " \(MoveText.progress(of: task))."
                )
            }
            guard client.output == .text else { return watch.printJSON(task) }
            Terminal.say(
                Terminal.safe(
                    "Canceled task \(id). It has moved \(MoveText.progress(of: task)) so far."
                )
            )
        }
    }
}
