import ArgumentParser
import WiberBase
import WiberClient
import WiberJSON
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
              wiber job retry mail welcome-42 --key acme
            """,
        subcommands: [
            Add.self, List.self, Info.self, Retry.self, Reschedule.self, Cancel.self, Erase.self,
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
                return "Queue \(queue) had the \(text), which may have run. It was purged, expired"
                    + " as a dead job, or ended while a disk was full."
            }
            return "Queue \(queue) knows no \(text). It forgets a finished job after its"
                + " deduplication window, and sooner after a purge or a full disk."
        }

        /// Fails a change that has found no job, so that a script does not rely on it.
        func requireKnown(_ job: JobStatus) throws {
            if job.state == .unknown { throw ClientError.failed(.notFound, absence(job)) }
        }
    }

    /// The states by which jobs can be selected.
    enum State: String, CaseIterable, ExpressibleByArgument {
        case delayed, waiting, running, retrying, dead
    }

    struct List: AsyncParsableCommand {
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
            abstract: "Show a job's state, attempts, last error and result.",
            discussion: """
                The state is delayed, waiting, running, retrying, canceling, dead, done or canceled. \
                It is unknown if the queue never had the job, or no longer remembers it. A job \
                that is done or canceled no longer has a payload.

                Examples:
                  wiber job info mail welcome-42 --key acme
                  wiber job info mail welcome-42 --key acme --payload
                  wiber job info reports @17 --wait 5m --json
                """,
            aliases: ["status"]
        )

        @OptionGroup var names: Names
        @Flag(help: "Also show the job's headers and payload.") var payload = false
        @Option(
            help: ArgumentHelp(
                "Wait up to this long until the job is done, canceled or dead.",
                valueName: "duration"
            )
        )
        var wait: TimeArgument?
        @OptionGroup var client: ClientOptions

        func run() async throws {
            try await client.guarded {
                let (job, message) = try await client.connected(as: "job", read)
                switch client.output {
                case .text: print(job, message)
                case .json: printJSON(job, message)
                }
            }
        }

        private func read(with server: WiberClient) async throws -> (JobStatus, StoredMessage?) {
            let call = try names.job.call(.jobInfo)
            if let status = try await awaitEnd(with: server), !payload || status.state == .done {
                return (status, nil)
            }
            // The job may end between the requests, and the later status then explains that.
            let message =
                payload
                ? try await QueueCall.message(
                    ofJob: names.id,
                    key: names.key,
                    in: names.queue,
                    with: server
                )
                : nil
            return (try await call.send(with: server), message)
        }

        /// Returns the status at the end of `--wait`, or `nil` without that option.
        private func awaitEnd(with server: WiberClient) async throws -> JobStatus? {
            guard let end = wait.map({ ContinuousClock.now + $0.duration }) else { return nil }
            while true {
                // One request must end before the timeout of the command's client.
                let time = min(max(end - .now, .zero), .seconds(30))
                let call = try QueueCall.job(
                    .jobInfo,
                    names.id,
                    key: names.key,
                    in: names.queue,
                    wait: UInt64(time / .nanoseconds(1))
                )
                let status = try await call.send(with: server)
                if status.state.isFinal || .now >= end { return status }
            }
        }

        private func print(_ job: JobStatus, _ message: StoredMessage?) {
            let title = "Job \(Terminal.safe(names.id)) in queue \(names.queue)"
            DetailSection.print([DetailSection.lines(title, JobText.rows(of: job))])
            if let message {
                Terminal.say("\n" + JobText.contents(of: message))
            } else if job.state == .unknown {
                Terminal.say("\n" + names.job.absence(job))
            } else if payload, job.state == .done || job.state == .canceled {
                Terminal.say("\nThe job is \(job.state.rawValue), so its payload is deleted.")
            }
        }

        private func printJSON(_ job: JobStatus, _ message: StoredMessage?) {
            let status = JSONObject(JobStatus.table.encode(job))?.fields ?? []
            let contents = message.flatMap { JSONObject($0.json) }?.fields
                .filter { ["headers", "data", "data_base64"].contains($0.name) }
            let all = JSONObject(fields: status + (contents ?? []))
            Terminal.say(String(decoding: all.bytes, as: UTF8.self))
        }
    }
}
