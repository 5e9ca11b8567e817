import ArgumentParser
import WiberBase
import WiberClient
import WiberJetStream
import WiberOperations
import WiberTerminal

extension WorkflowCommand {
    struct Info: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "info",
            abstract: "Show a workflow's steps, and the jobs that have failed.",
            discussion: """
                The state is running, stuck, done or canceled. It is unknown if the queue never had \
                the workflow, or no longer remembers it. A workflow is stuck while a job is dead or \
                missing.

                In a step's bar, # is done, ! is dead, x is canceled, and > is running.

                Examples:
                  wiber workflow info shop order-17 --key acme
                  wiber workflow info reports monthly --json
                """,
            aliases: ["status"]
        )

        @OptionGroup var names: Names
        @OptionGroup var client: ClientOptions

        func run() async throws {
            try await client.guarded {
                let workflow: WorkflowStatus = try await client.connected(as: "workflow") {
                    try await names.complete(names.status().send(with: $0), with: $0)
                }
                switch client.output {
                case .text: DetailSection.print(WorkflowText.sections(of: workflow, names))
                case .json:
                    Terminal.say(JobText.line(ofJSON: WorkflowStatus.table.encode(workflow)))
                }
            }
        }
    }

    struct Wait: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "wait",
            abstract: "Wait until a workflow has ended or is stuck, and exit with its outcome.",
            discussion: """
                The wait continues through retries and through a failover. A stuck or canceled \
                workflow may still have running jobs. With --json, standard output gets its status.

                Exit statuses:
                  0  The workflow is done.
                  1  The command failed, for example after 40 seconds without a leader.
                  2  The workflow is stuck, because a job is dead or missing.
                  3  The workflow was canceled.
                  4  The workflow has not ended within --timeout.
                  5  The queue never had the workflow, or no longer remembers it.

                Examples:
                  wiber workflow wait shop order-17 --key acme
                  wiber workflow wait reports monthly --timeout 5m --json
                """
        )

        @OptionGroup var names: Names
        @Option(
            help: ArgumentHelp(
                "Stop waiting after this long, which cancels nothing. (default: no limit)",
                valueName: "duration"
            )
        )
        var timeout: TimeArgument?
        @OptionGroup var client: ClientOptions

        func run() async throws {
            try await client.guarded {
                let workflow: WorkflowStatus = try await client.connected(
                    as: "workflow wait",
                    awaitEnd
                )
                let (status, text): (Int32, String) = outcome(of: workflow)
                switch client.output {
                case .text: Terminal.printError(Terminal.safe(text))
                case .json:
                    Terminal.say(JobText.line(ofJSON: WorkflowStatus.table.encode(workflow)))
                }
                if status != 0 { throw ExitCode(status) }
            }
        }

        private func awaitEnd(with server: WiberClient) async throws -> WorkflowStatus {
            let last: WorkflowStatus = try await LongWait(
                server: server,
                timeout: timeout?.duration
            )
            .run({ try names.status(wait: $0) }, until: { $0.state != .running })
            return client.output == .json ? try await names.complete(last, with: server) : last
        }

        /// Returns the exit status, and a description for standard error.
        private func outcome(of workflow: WorkflowStatus) -> (status: Int32, text: String) {
            let start: String = "Workflow \(names.name)"
            let skipped: UInt64 = workflow.jobs.skipped
            switch workflow.state {
            case .done where skipped > 0:
                return (0, "\(start) is done, with \(Units.count(skipped, "skipped job")).")
            case .done: return (0, "\(start) is done.")
            case .stuck:
                let problem: String = WorkflowText.problem(of: workflow).map { " (\($0))" } ?? ""
                return (2, "\(start) is stuck\(problem). See `\(shell: names.command("info"))`.")
            case .canceled: return (3, "\(start) was canceled.")
            case .running:
                return (4, "\(start) has not ended in time, and is at step \(workflow.step).")
            case .unknown: return (5, names.absence)
            }
        }
    }
}
