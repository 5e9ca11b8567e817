import ArgumentParser
import WiberBase
import WiberClient
import WiberJetStream
import WiberManagementAPI
import WiberNodeClient
import WiberOperations
import WiberTerminal

/// The command `wiber job`.
struct JobCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "job",
        abstract: "Add, list, inspect and change the jobs of a queue.",
        discussion: """
            A job is named by its ID, which `wiber job add` prints, and by its key if the queue \
            has keys.

            Examples:
              wiber job add mail "Ada" --key acme --id welcome-42
              wiber job ls mail --state dead
              wiber job info mail welcome-42 --key acme
              wiber job wait mail welcome-42 --key acme
              wiber job retry mail welcome-42 --key acme
            """,
        subcommands: [
            Add.self, List.self, Info.self, Wait.self, Retry.self, Reschedule.self, Cancel.self,
            Erase.self,
        ]
    )

    /// The arguments that name a job.
    struct Names: ParsableArguments {
        @Argument(help: "The queue.", transform: ConsumerNames.name) var queue: String
        @Argument(help: "The job's ID.") var id: String
        @Option(help: "The job's key, if the queue has keys.") var key: String?

        var job: Name { Name(queue: queue, id: id, key: key) }
    }

    /// The name of one job.
    struct Name {
        let queue: String
        let id: String
        let key: String?

        func call(_ endpoint: Endpoint, delay: Delay? = nil) throws -> QueueCall<JobStatus> {
            try .job(endpoint, id, key: key, in: queue, delay: delay)
        }

        var text: String { "job '\(id)'\(key.map { " with the key \($0)" } ?? "")" }

        func absence(_ job: JobStatus) -> String {
            if job.isRemoved {
                return
                    "Queue \(queue) had the \(text), which may have run. Its outcome is not known"
                    + " after `wiber topic purge` or `wiber topic rmm`, the expiry of a dead job,"
                    + " or a full disk."
            }
            return "Queue \(queue) knows no \(text). It forgets a finished job after its"
                + " deduplication window, and sooner after a full disk."
        }

        /// Fails a change that has found no job, so that a script does not rely on it.
        func requireKnown(_ job: JobStatus) throws {
            if job.state == .unknown { throw ClientError.failed(.notFound, absence(job)) }
        }
    }

    /// The states by which jobs can be selected.
    enum State: String, CaseIterable, ExpressibleByArgument {
        case blocked, delayed, waiting, running, retrying, dead
    }

    /// A state that has a list, which the finished jobs have too.
    struct ListedState: ExpressibleByArgument {
        static let allValueStrings: [String] = State.allValueStrings + ["done", "canceled"]

        var value: JobState = .waiting

        init() {}

        init?(argument: String) {
            guard Self.allValueStrings.contains(argument), let state = JobState(rawValue: argument)
            else { return nil }
            value = state
        }

        var defaultValueDescription: String { value.rawValue }
    }

    struct List: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "ls",
            abstract: "List the jobs in one state.",
            discussion: """
                NEXT is the time at which a job is due, or at which a running job's lease ends. \
                `wiber queue info` counts the jobs in each state. The dead jobs include those that \
                are moving to another queue. In a dead-letter queue, SOURCE is the queue in which a \
                job has died, and LAST ERROR can be its error there. A job of Celery or Dramatiq \
                also has its TASK and the ARGUMENTS, if the user may read its payload.

                The oldest job comes first. The done and the canceled jobs come newest first, and \
                need `wiber queue edit QUEUE --history N`, unless they belong to a workflow.

                Examples:
                  wiber job ls mail
                  wiber job ls mail --state dead --key acme --json
                  wiber job ls mail --state done
                """,
            aliases: ["list"]
        )

        @Argument(help: "The queue.", transform: ConsumerNames.name) var queue: String
        @Option(help: "The state of the jobs.") var state = ListedState()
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
                let page = try await client.connected(as: "job") { server in
                    try await FrameworkTask.ifPermitted {
                        try await read(with: server, wantsTasks: $0)
                    }
                }
                guard client.output == .text else {
                    return Terminal.say(String(decoding: JobPage.table.encode(page), as: UTF8.self))
                }
                guard !state.value.isFinished else { return show(finished: page) }
                guard !page.jobs.isEmpty else {
                    let owner = key.map { "Key \($0) of queue" } ?? "Queue"
                    let kind = (from == nil ? "" : "further ") + state.value.rawValue
                    let hint = state.value == .waiting ? " For other jobs, use --state." : ""
                    return Terminal.say("\(owner) \(queue) has no \(kind) jobs.\(hint)")
                }
                JobText.table(of: page.jobs).print()
                if page.jobs.contains(where: \.isQueuePaused) {
                    Terminal.say(
                        "The queue is paused. Resume it with"
                            + " `\(shell: "wiber queue resume \(queue)")`."
                    )
                }
                if page.next > 0 { Terminal.say("Continue with --from \(page.next).") }
            }
        }

        private func show(finished page: JobPage) {
            if page.jobs.isEmpty {
                let owner: String = key.map { " of key \($0)" } ?? ""
                let kind: String = (from == nil ? "" : "further ") + state.value.rawValue
                Terminal.say("Queue \(queue) has no records of \(kind) jobs\(owner).")
            } else {
                JobText.table(ofFinished: page.jobs).print()
            }
            if page.history == 0 {
                Terminal.say(
                    "The queue keeps no history, so it lists only the jobs of workflows. To list all"
                        + " jobs from now on, run `\(shell: "wiber queue edit \(queue) --history 1000")`."
                )
            }
            if page.next > 0 { Terminal.say("Continue with --from \(page.next).") }
        }

        /// Fills one page, because the server's pages can be short although more jobs follow.
        private func read(with server: WiberClient, wantsTasks: Bool) async throws -> JobPage {
            var query = JobQuery()
            query.wantsTasks = wantsTasks
            query.state = state.value
            var all = JobPage()
            all.next = from ?? 0
            repeat {
                query.from = all.next
                query.limit = limit - UInt64(all.jobs.count)
                let page = try await QueueCall.jobs(query, key: key, in: queue).send(with: server)
                all.jobs += page.jobs
                all.next = page.next
                all.history = page.history
            } while all.next > 0 && all.next != query.from && all.jobs.count < limit
            return all
        }
    }
}
