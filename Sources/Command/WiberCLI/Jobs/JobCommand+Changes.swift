import ArgumentParser
import WiberBase
import WiberClient
import WiberJetStream
import WiberNodeClient
import WiberOperations
import WiberTerminal

extension JobCommand {
    /// The arguments that name one job, or select many.
    struct Selection: ParsableArguments {
        @Argument(help: "The queue.", transform: ConsumerNames.name) var queue: String
        @Argument(help: "The job's ID. Without it, --state and --key select the jobs.") var id:
            String?
        @Option(help: "The key of the job or jobs.") var key: String?
        @Option(help: "Select the jobs in this state.") var state: State?

        /// The job, if the arguments have an ID.
        var job: Name? { id.map { Name(queue: queue, id: $0, key: key) } }
        /// The end of a phrase about the selected jobs.
        var owner: String { (key.map { "of key \($0) " } ?? "") + "in queue \(queue)" }
        /// A noun for one of the selected jobs.
        var noun: String { state.map { "\($0.rawValue) job" } ?? "job" }

        func validate() throws {
            guard id == nil || state == nil else {
                throw ValidationError("Give either a job's ID or --state, not both.")
            }
            guard id != nil || state != nil || key != nil else {
                throw ValidationError(
                    "Give a job's ID, or select jobs with --state, --key or both."
                )
            }
        }

        /// Changes the selected jobs, and prints the sums as JSON or as the text from `describe`.
        func change(
            with endpoint: Endpoint,
            _ client: ClientOptions,
            describe: (JobChanges) -> String
        ) async throws {
            let state = state.flatMap { JobState(rawValue: $0.rawValue) }
            let jobs: JobSelection = JobSelection(in: queue, state: state, key: key)
            try await client.change(jobs, with: endpoint, describe: describe)
        }
    }

    struct Cancel: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "cancel",
            abstract: "Delete one job or many, so that they get no further attempt.",
            discussion: """
                A running job is not interrupted, and is done if its worker acknowledges it. The \
                command is safe to repeat. With an ID, it exits with status 1 if the job is unknown \
                or already done.

                Without an ID, it cancels all jobs that have the state, the key or both, and prints \
                their number. A script then needs --yes.

                For a job of a workflow, this also cancels the later steps. To let them start, use \
                `wiber workflow skip`.

                Examples:
                  wiber job cancel mail welcome-42 --key acme
                  wiber job cancel mail --state dead
                  wiber job cancel mail --state delayed --key acme --yes
                """
        )

        @OptionGroup var selection: Selection
        @OptionGroup var confirmation: Confirmation
        @OptionGroup var client: ClientOptions

        func run() async throws {
            if let name = selection.job { return try await cancel(name) }
            try confirmation.require(
                to: "cancel all \(selection.noun)s \(selection.owner)",
                output: client.output
            )
            try await selection.change(with: .jobCancel, client) { total in
                let note: String = JobText.stillRunning(total.canceling)
                guard selection.state != .running || total.canceling == 0 else { return note }
                return "Canceled \(Units.count(total.changed, selection.noun)) \(selection.owner)."
                    + (total.canceling > 0 ? "\n" + note : "")
            }
        }

        private func cancel(_ name: Name) async throws {
            let id = name.id
            try confirmation.ask(
                to: "cancel job \(id) in queue \(name.queue)",
                output: client.output
            )
            try await client.show(name.call(.jobCancel)) { job in
                try name.requireKnown(job)
                guard job.state == .done else { return }
                throw ClientError.failed(.badState, "Cannot cancel job \(id): it is already done.")
            } print: { job in
                Terminal.say(
                    job.state == .canceling
                        ? "Job \(id) is running. It may finish, but gets no further attempt."
                        : "Canceled job \(id)."
                )
            }
        }
    }

    struct Retry: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "retry",
            abstract: "Make one job or many due now, even if they are dead.",
            discussion: """
                The order and the limits of the job's key still apply. A dead job starts a new \
                count of attempts. A running or finished job cannot be retried.

                Without an ID, the command retries all jobs that have the state, the key or both, \
                and prints their number. The state can be dead, retrying or delayed. A key alone \
                selects its dead and its retrying jobs.

                Examples:
                  wiber job retry mail welcome-42 --key acme
                  wiber job retry mail --state dead
                  wiber job retry mail --key acme
                """
        )

        @OptionGroup var selection: Selection
        @OptionGroup var client: ClientOptions

        func validate() throws {
            guard let state = selection.state, [.blocked, .waiting, .running].contains(state) else {
                return
            }
            throw ValidationError(
                "A \(state.rawValue) job cannot be retried. Use the state dead, retrying or delayed."
            )
        }

        func run() async throws {
            guard let name = selection.job else {
                return try await selection.change(with: .jobRetry, client) { total in
                    "Retried \(Units.count(total.changed, selection.noun)) \(selection.owner)."
                        + JobText.skipped(total.skipped)
                }
            }
            try await client.show(name.call(.jobRetry), check: name.requireKnown) { job in
                Terminal.say("Job \(name.id) is due now.\(JobText.pause(of: job))")
            }
        }
    }

    struct Reschedule: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "reschedule",
            abstract: "Give a job another due time.",
            discussion: """
                The job may be delayed, waiting, retrying or dead, and keeps its ID. A duration \
                counts from now.

                Examples:
                  wiber job reschedule mail welcome-42 30m --key acme
                  wiber job reschedule reports @17 2030-11-23T08:00:00Z
                """
        )

        @OptionGroup var names: Names
        @Argument(help: "A duration, or an RFC 3339 time.", transform: DelayedCommand.delay)
        var delay: Delay
        @OptionGroup var client: ClientOptions

        func run() async throws {
            let name = names.job
            try await client.show(name.call(.jobReschedule, delay: delay), check: name.requireKnown)
            { job in
                let isLater = job.state == .delayed || job.state == .retrying
                let due = job.next.flatMap { isLater ? "at \($0.rfc3339.prefix(19))Z" : nil }
                Terminal.say("Job \(name.id) is due \(due ?? "now").")
            }
        }
    }

    struct Erase: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "erase",
            abstract: "Delete a job, and erase its payload and errors from the disks.",
            discussion: """
                This works in every state, and also for a job that has ended. A worker that has the \
                job is not interrupted. The queue rewrites its other jobs, so use `wiber job cancel` \
                unless the data must go.

                If the queue knows no job with the ID and the key, the command deletes no job and \
                exits with status 1. It still erases the remains of all finished jobs, including \
                those that the queue has forgotten.

                The command returns once the erasure is committed. The erasure is complete when the \
                metric wiber_erasures_pending is 0 on every node. It cannot reach backups, or old \
                blocks that a file system or an SSD has kept.

                Examples:
                  wiber job erase mail welcome-42 --key acme
                """
        )

        @OptionGroup var names: Names
        @OptionGroup var confirmation: Confirmation
        @OptionGroup var client: ClientOptions

        func run() async throws {
            try confirmation.ask(
                to: "permanently erase job \(names.id) in queue \(names.queue)",
                output: client.output
            )
            try await client.show(names.job.call(.jobErase), check: requireFound) { job in
                Terminal.say(
                    "Job \(names.id) is deleted. Every replica erases it in the background."
                )
                if !job.warning.isEmpty { Terminal.say(Terminal.safe(job.warning)) }
            }
        }

        /// Fails for an unknown job, because a mistyped ID or key leaves the real job in place.
        private func requireFound(_ job: JobStatus) throws {
            guard job.state == .unknown, !job.isRemoved else { return }
            throw ClientError.failed(
                .notFound,
                "No job was deleted, because queue \(names.queue) knows no \(names.job.text). Check"
                    + " the ID and the key with `\(shell: "wiber job ls \(names.queue)")`. If the"
                    + " job has ended and was forgotten, nothing else is needed: every replica now"
                    + " erases the remains of all finished jobs."
                    + (job.warning.isEmpty ? "" : " " + job.warning)
            )
        }
    }
}
