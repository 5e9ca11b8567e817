import ArgumentParser
import WiberBase
import WiberClient
import WiberJetStream
import WiberManagementAPI
import WiberNodeClient
import WiberOperations
import WiberTerminal

extension WorkflowCommand {
    struct Results: AsyncParsableCommand {
        /// The reasons why a list is incomplete.
        private struct Gaps {
            var dropped: UInt64 = 0
            /// A lower bound, because each page counts some missing jobs again.
            var missing: UInt64 = 0
            var unfinished: UInt64 = 0

            var status: Int32 { dropped > 0 || missing > 0 ? 6 : unfinished > 0 ? 4 : 0 }

            var sentences: [String] {
                let reasons: [(count: UInt64, text: String)] = [
                    (unfinished, "\(Units.count(unfinished, "unfinished or dead job"))"),
                    (missing, "at least \(Units.count(missing, "job")) without a record"),
                    (dropped, "\(Units.count(dropped, "result")) that the queue has dropped"),
                ]
                return reasons.filter { $0.count > 0 }.map { "The list lacks \($0.text)." }
            }
        }

        static let configuration = CommandConfiguration(
            commandName: "results",
            abstract: "Print the outcomes and the results of a workflow's jobs.",
            discussion: """
                The list has all jobs that are done, skipped or canceled, in the order of their \
                ends. The table shortens long results. With --json, each job is one line of JSON \
                with its whole result. A job that reads an earlier step should select it with --step.

                Exit statuses:
                  0  The list is complete.
                  1  The command failed, or the workflow has no such step.
                  4  Some of the jobs are unfinished or dead.
                  5  The queue never had the workflow, or no longer remembers it.
                  6  A job is missing, or a result was too large, was erased or found no space.

                Examples:
                  wiber workflow results shop order-17 --key acme
                  wiber workflow results reports monthly --step 2 --json > pages.jsonl
                """
        )

        @OptionGroup var names: Names
        @Option(help: ArgumentHelp("List only the jobs of this step.", valueName: "n"))
        var step: UInt32?
        @OptionGroup var client: ClientOptions

        func validate() throws {
            guard WorkflowPlace.steps.contains(step ?? 1) else {
                throw ValidationError("--step must be from 1 to \(WorkflowPlace.steps.upperBound).")
            }
        }

        func run() async throws {
            try await client.guarded {
                let gaps: Gaps = try await client.connected(as: "workflow") { server in
                    // A job that ends after this count may be in no page.
                    let unfinished: UInt64 = try await countUnfinished(with: server)
                    var gaps: Gaps = try await printAll(with: server)
                    gaps.unfinished = unfinished
                    return gaps
                }
                for sentence in gaps.sentences { Terminal.printError(sentence) }
                if gaps.status != 0 { throw ExitCode(gaps.status) }
            }
        }

        /// Counts the selected jobs that have no outcome yet.
        private func countUnfinished(with server: WiberClient) async throws -> UInt64 {
            let workflow: WorkflowStatus = try await names.status(from: UInt64(step ?? 0))
                .send(with: server)
            guard workflow.state != .unknown else {
                Terminal.printError(Terminal.safe(names.absence))
                throw ExitCode(5)
            }
            guard let step else { return workflow.jobs.withoutOutcome }
            guard let first = workflow.steps.first, first.step == step else {
                throw ClientError.failed(
                    .notFound,
                    "The \(names.text) has no step \(step). List its steps with"
                        + " `\(shell: names.command("info"))`."
                )
            }
            return first.jobs.withoutOutcome
        }

        private func printAll(with server: WiberClient) async throws -> Gaps {
            var request: JobRequest = names.request
            request.step = UInt64(step ?? 0)
            request.limit = 256
            var gaps: Gaps = Gaps()
            var table: Table = WorkflowText.resultTable
            repeat {
                let page: JobPage = try await QueueCall.results(
                    request,
                    key: names.key,
                    in: names.queue
                ).send(with: server)
                for job in page.jobs {
                    switch client.output {
                    case .text: table.rows.append(WorkflowText.resultRow(of: job))
                    case .json: Terminal.say(JobText.line(ofJSON: JobStatus.table.encode(job)))
                    }
                }
                gaps.dropped += UInt64(page.jobs.count(where: \.lacksResult))
                gaps.missing = max(gaps.missing, page.missing)
                request.from = page.next
            } while request.from > 0
            if table.rows.count > 1 { table.print() }
            return gaps
        }
    }
}

extension WorkflowCounts {
    fileprivate var withoutOutcome: UInt64 { total - done - skipped - canceled }
}
