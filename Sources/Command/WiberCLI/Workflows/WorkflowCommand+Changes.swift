import ArgumentParser
import WiberBase
import WiberJetStream
import WiberManagementAPI
import WiberNodeClient
import WiberOperations
import WiberTerminal

extension WorkflowCommand {
    struct Retry: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "retry",
            abstract: "Send a workflow's dead jobs back, so that it can go on.",
            discussion: """
                Each dead job starts a new count of attempts. For a single job, use `wiber job retry`.

                Examples:
                  wiber workflow retry shop order-17 --key acme
                """
        )

        @OptionGroup var names: Names
        @OptionGroup var client: ClientOptions

        func run() async throws {
            try await client.change(names.jobs(), with: .jobRetry) { total in
                "Retried \(Units.count(total.changed, "dead job")) of \(names.text)."
                    + JobText.skipped(total.skipped)
            }
        }
    }

    struct Skip: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "skip",
            abstract: "Let a workflow go on without its failed jobs, or without one job.",
            discussion: """
                A skipped job counts as done, so the later steps start. Its payload is deleted, and \
                it cannot be retried.

                The command skips all dead and missing jobs, and prints their number. A script then \
                needs --yes. With --job, it skips that job in any state but running, and exits with \
                status 1 if the job is unknown or has ended in another way.

                Examples:
                  wiber workflow skip shop order-17 --key acme
                  wiber workflow skip shop order-17 --key acme --job order-17-mail-3
                """
        )

        @OptionGroup var names: Names
        @Option(help: ArgumentHelp("Skip only this job.", valueName: "id")) var job: String?
        @OptionGroup var confirmation: Confirmation
        @OptionGroup var client: ClientOptions

        /// The server would take a request without an ID for one about all failed jobs.
        func validate() throws {
            guard job?.isEmpty != true else { throw ValidationError("--job needs a job's ID.") }
        }

        func run() async throws {
            if let job { return try await skip(job) }
            try confirmation.require(
                to: "skip all failed jobs of \(names.text), and start its later steps",
                output: client.output
            )
            try await client.change(names.jobs(skips: true), with: .jobCancel) { total in
                "Skipped \(Units.count(total.changed, "failed job")) of \(names.text)."
            }
        }

        private func skip(_ id: String) async throws {
            try confirmation.ask(to: "skip job \(id) of \(names.text)", output: client.output)
            try await client.show(.skip(job: id, of: names.name, key: names.key, in: names.queue)) {
                (status: JobStatus) in
                guard !status.isSkipped else { return }
                throw ClientError.failed(
                    .badState,
                    "Cannot skip job \(id): it is already \(status.state.rawValue)."
                )
            } print: { _ in
                Terminal.say(Terminal.safe("Skipped job \(id)."))
            }
        }
    }

    struct Cancel: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "cancel",
            abstract: "Cancel a workflow's unfinished and dead jobs.",
            discussion: """
                A running job is not interrupted, but gets no further attempt. A job that was added \
                with --always still runs, unless it is dead. The workflow takes no more jobs. The \
                command is safe to repeat, and a script needs --yes.

                Examples:
                  wiber workflow cancel shop order-17 --key acme
                """
        )

        @OptionGroup var names: Names
        @OptionGroup var confirmation: Confirmation
        @OptionGroup var client: ClientOptions

        func run() async throws {
            try confirmation.require(
                to: "cancel \(names.text) in queue \(names.queue)",
                output: client.output
            )
            try await client.change(names.jobs(), with: .jobCancel) { total in
                guard total.changed > 0 || total.canceling > 0 else {
                    return "The \(names.text) has no job left to cancel."
                }
                let running: String = " " + JobText.stillRunning(total.canceling)
                return "Canceled \(Units.count(total.changed, "job")) of \(names.text)."
                    + (total.canceling > 0 ? running : "")
            }
        }
    }
}

extension WorkflowCommand.Names {
    fileprivate func jobs(skips: Bool = false) -> JobSelection {
        JobSelection(in: queue, workflow: name, key: key, skips: skips)
    }
}
