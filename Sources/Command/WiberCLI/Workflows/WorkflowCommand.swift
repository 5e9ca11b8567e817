import ArgumentParser
import WiberBase
import WiberClient
import WiberJetStream
import WiberOperations
import WiberTerminal

/// The command `wiber workflow`.
struct WorkflowCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "workflow",
        abstract: "List, inspect and repair the workflows of a queue.",
        discussion: """
            A workflow is a named set of jobs under one key. Each job is blocked until all jobs of \
            the lower steps are done. To add them, use `wiber job add` with --workflow and --step.

            Examples:
              wiber workflow ls shop --state stuck
              wiber workflow info shop order-17 --key acme
              wiber workflow retry shop order-17 --key acme
              wiber workflow wait shop order-17 --key acme
            """,
        subcommands: [
            List.self, Info.self, Wait.self, Results.self, Retry.self, Skip.self, Cancel.self,
        ]
    )

    /// The arguments that name a workflow.
    struct Names: ParsableArguments {
        @Argument(help: "The queue.", transform: ConsumerNames.name) var queue: String
        @Argument(help: "The workflow's name.") var name: String
        @Option(help: "The key of its jobs, if the queue has keys.") var key: String?

        /// A phrase that names the workflow.
        var text: String { "workflow '\(name)'\(key.map { " with the key \($0)" } ?? "")" }

        var absence: String {
            "Queue \(queue) knows no \(text). It forgets a workflow one deduplication window after"
                + " its end. List the others with `\(shell: "wiber workflow ls \(queue)")`."
        }

        /// A request that only names the workflow.
        var request: JobRequest {
            var request: JobRequest = JobRequest()
            request.workflow = name
            return request
        }

        /// The server would take a request without a name for one about jobs.
        func validate() throws {
            guard !name.isEmpty else { throw ValidationError("Give the workflow's name.") }
        }

        /// Returns the subcommand `verb` for this workflow.
        func command(_ verb: ShellCommand) -> ShellCommand {
            let option: ShellCommand = .option("--key", key)
            let command: ShellCommand = "wiber workflow \(verb) \(queue) \(name)\(option)"
            return command
        }

        /// Asks for the status with the steps from `step` on, after a wait in nanoseconds.
        func status(from step: UInt64 = 0, wait: UInt64 = 0) throws -> QueueCall<WorkflowStatus> {
            var query: JobRequest = request
            query.from = step
            query.wait = wait
            return try .workflow(query, key: key, in: queue)
        }

        /// Adds the steps that did not fit into the first response.
        func complete(
            _ first: WorkflowStatus,
            with server: WiberClient
        ) async throws -> WorkflowStatus {
            var all: WorkflowStatus = first
            while all.next > 0 {
                let page: WorkflowStatus = try await status(from: all.next).send(with: server)
                // The queue has forgotten the workflow meanwhile.
                guard page.created == first.created else {
                    return try await complete(status().send(with: server), with: server)
                }
                all.steps += page.steps
                all.next = page.next
            }
            return all
        }
    }

    /// The states by which workflows can be selected.
    enum State: String, CaseIterable, ExpressibleByArgument {
        case all, running, stuck, done, canceled
    }

    struct List: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "ls",
            abstract: "List the workflows of a queue, oldest first.",
            discussion: """
                STEP is the lowest step with an unfinished or dead job. DONE counts the jobs that \
                are done or skipped. A workflow stays for one deduplication window after its end.

                Examples:
                  wiber workflow ls shop
                  wiber workflow ls shop --state stuck --key acme --json
                """,
            aliases: ["list"]
        )

        @Argument(help: "The queue.", transform: ConsumerNames.name) var queue: String
        @Option(help: "The state of the workflows.") var state = State.all
        @Option(help: "List only the workflows of this key.") var key: String?
        @Option(help: ArgumentHelp("Continue an earlier list.", valueName: "position"))
        var from: UInt64?
        @Option(help: ArgumentHelp("List at most n workflows, up to 256.", valueName: "n"))
        var limit: UInt64 = 50
        @OptionGroup var client: ClientOptions

        func validate() throws {
            guard (1...256).contains(limit) else {
                throw ValidationError("--limit must be from 1 to 256.")
            }
        }

        func run() async throws {
            try await client.guarded {
                let page: WorkflowPage = try await client.connected(as: "workflow", read)
                guard client.output == .text else {
                    return Terminal.say(JobText.line(ofJSON: WorkflowPage.table.encode(page)))
                }
                guard !page.workflows.isEmpty else {
                    let owner: String = key.map { "Key \($0) of queue" } ?? "Queue"
                    let kind: String =
                        (from == nil ? "" : "further ")
                        + (state == .all ? "" : "\(state.rawValue) ")
                    return Terminal.say(Terminal.safe("\(owner) \(queue) has no \(kind)workflows."))
                }
                WorkflowText.table(of: page.workflows).print()
                if page.next > 0 { Terminal.say("Continue with --from \(page.next).") }
            }
        }

        /// Fills one page, because the server's pages can be short although more workflows follow.
        private func read(with server: WiberClient) async throws -> WorkflowPage {
            var query: JobQuery = JobQuery()
            query.workflows = WorkflowFilter(rawValue: state.rawValue) ?? .all
            var all: WorkflowPage = WorkflowPage()
            all.next = from ?? 0
            repeat {
                query.from = all.next
                query.limit = limit - UInt64(all.workflows.count)
                let page: WorkflowPage = try await QueueCall.workflows(query, key: key, in: queue)
                    .send(with: server)
                all.workflows += page.workflows
                all.next = page.next
            } while all.next > query.from && all.workflows.count < limit
            return all
        }
    }
}
