import ArgumentParser
import WiberBase
import WiberClient
import WiberJetStream
import WiberNodeClient
import WiberOperations
import WiberTerminal

/// The command `wiber job`.
struct JobCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "job",
        abstract: "List, inspect, cancel and retry the jobs of a queue.",
        discussion: """
            A job is named by its ID, which `wiber pub` prints, and by its key if the queue has keys.

            Examples:
              wiber job ls mail --state dead
              wiber job info mail welcome-42 --key acme
              wiber job retry mail welcome-42 --key acme
            """,
        subcommands: [List.self, Info.self, Cancel.self, Retry.self]
    )

    /// The arguments that name a job.
    struct Names: ParsableArguments {
        @Argument(help: "The queue.", transform: ConsumerNames.name) var queue: String
        @Argument(help: "The job's ID.") var id: String
        @Option(help: "The job's key, if the queue has keys.") var key: String?

        func call(_ endpoint: Endpoint) throws -> QueueCall<JobStatus> {
            try .job(endpoint, id, key: key, in: queue)
        }

        func absence(_ job: JobStatus) -> String {
            let name = "job '\(id)'\(key.map { " with the key \($0)" } ?? "")"
            if job.isRemoved {
                return "Queue \(queue) had the \(name), which may have run. It was purged, expired"
                    + " as a dead job, or ended while a disk was full."
            }
            return "Queue \(queue) knows no \(name). It forgets a finished job after its"
                + " deduplication window, and sooner after a purge or a full disk."
        }

        /// Fails a change that has found no job, so that a script does not rely on it.
        func requireKnown(_ job: JobStatus) throws {
            if job.state == .unknown { throw ClientError.failed(.notFound, absence(job)) }
        }
    }

    struct List: AsyncParsableCommand {
        enum State: String, CaseIterable, ExpressibleByArgument {
            case delayed, waiting, running, retrying, dead
        }

        static let configuration = CommandConfiguration(
            commandName: "ls",
            abstract: "List the jobs in one state, oldest first.",
            discussion: """
                NEXT is the time at which a job is due, or at which a running job's lease ends. \
                `wiber queue info` counts the jobs in each state.

                Examples:
                  wiber job ls mail
                  wiber job ls mail --state dead --key acme --json
                """,
            aliases: ["list"]
        )

        @Argument(help: "The queue.", transform: ConsumerNames.name) var queue: String
        @Option(help: "The state of the jobs.") var state = State.waiting
        @Option(help: "List only the jobs of this key.") var key: String?
        @Option(help: ArgumentHelp("Continue an earlier list.", valueName: "position"))
        var from: UInt64?
        @Option(help: ArgumentHelp("List at most n jobs, up to 256.", valueName: "n"))
        var limit: UInt64 = 50
        @OptionGroup var client: ClientOptions

        func validate() throws {
            guard (1...256).contains(limit) else {
                throw ValidationError("--limit must be from 1 to 256.")
            }
        }

        func run() async throws {
            try await client.guarded {
                let page = try await client.connected(as: "job", read)
                guard client.output == .text else {
                    return Terminal.say(String(decoding: JobPage.table.encode(page), as: UTF8.self))
                }
                guard !page.jobs.isEmpty else {
                    let owner = key.map { "Key \($0) of queue" } ?? "Queue"
                    let kind = (from == nil ? "" : "further ") + state.rawValue
                    let hint = state == .waiting ? " For other jobs, use --state." : ""
                    return Terminal.say("\(owner) \(queue) has no \(kind) jobs.\(hint)")
                }
                JobText.table(of: page.jobs).print()
                if page.next > 0 { Terminal.say("Continue with --from \(page.next).") }
            }
        }

        /// Fills one page, because the server's pages can be short although more jobs follow.
        private func read(with server: WiberClient) async throws -> JobPage {
            var query = JobQuery()
            query.state = JobState(rawValue: state.rawValue) ?? .waiting
            var all = JobPage()
            all.next = from ?? 0
            repeat {
                query.from = all.next
                query.limit = limit - UInt64(all.jobs.count)
                let page = try await QueueCall.jobs(query, key: key, in: queue).send(with: server)
                all.jobs += page.jobs
                all.next = page.next
            } while all.next > query.from && all.jobs.count < limit
            return all
        }
    }

    struct Info: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "info",
            abstract: "Show a job's state, attempts and last error.",
            discussion: """
                The state is delayed, waiting, running, retrying, canceling, dead, done or canceled. \
                It is unknown if the queue never had the job, or no longer remembers it.

                Examples:
                  wiber job info mail welcome-42 --key acme
                  wiber job info reports @17 --json
                """,
            aliases: ["status"]
        )

        @OptionGroup var names: Names
        @OptionGroup var client: ClientOptions

        func run() async throws {
            try await client.show(names.call(.jobInfo)) { job in
                let title = "Job \(Terminal.safe(names.id)) in queue \(names.queue)"
                DetailSection.print([DetailSection.lines(title, JobText.rows(of: job))])
                if job.state == .unknown { Terminal.say("\n" + names.absence(job)) }
            }
        }
    }

    struct Cancel: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "cancel",
            abstract: "Delete a job, so that it gets no further attempt.",
            discussion: """
                A running job is not interrupted, and is done if its worker acknowledges it. The \
                command exits with status 1 if the job is unknown or already done. It is safe to \
                repeat.

                Examples:
                  wiber job cancel mail welcome-42 --key acme
                """
        )

        @OptionGroup var names: Names
        @OptionGroup var confirmation: Confirmation
        @OptionGroup var client: ClientOptions

        func run() async throws {
            let id = names.id
            try confirmation.ask(
                to: "cancel job \(id) in queue \(names.queue)",
                output: client.output
            )
            try await client.show(names.call(.jobCancel), check: check) { job in
                Terminal.say(
                    job.state == .canceling
                        ? "Job \(id) is running. It may finish, but gets no further attempt."
                        : "Canceled job \(id)."
                )
            }
        }

        private func check(_ job: JobStatus) throws {
            try names.requireKnown(job)
            guard job.state == .done else { return }
            throw ClientError.failed(
                .badState,
                "Cannot cancel job \(names.id): it is already done."
            )
        }
    }

    struct Retry: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "retry",
            abstract: "Make a job due now, or send a dead job back.",
            discussion: """
                The order and the limits of the job's key still apply. A dead job starts a new \
                count of attempts. A running or finished job cannot be retried. To send all dead \
                jobs back, use `wiber consumer redrive QUEUE workers`.

                Examples:
                  wiber job retry mail welcome-42 --key acme
                """
        )

        @OptionGroup var names: Names
        @OptionGroup var client: ClientOptions

        func run() async throws {
            try await client.show(names.call(.jobRetry), check: names.requireKnown) { _ in
                Terminal.say("Job \(names.id) is due now.")
            }
        }
    }
}
