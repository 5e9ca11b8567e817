import ArgumentParser
import WiberBase
import WiberClient
import WiberJSON
import WiberJetStream
import WiberOperations
import WiberTerminal

extension JobCommand {
    struct Wait: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "wait",
            abstract: "Wait until a job has ended, and exit with its outcome.",
            discussion: """
                The wait continues through the job's retries and through a failover. Standard output \
                gets only the job's result, if it has one. That is one line of JSON, or the bytes of a \
                binary result. With --json, it gets the job's status.

                Exit statuses:
                  0  The job is done, or was skipped in its workflow.
                  1  The command failed, for example after 40 seconds without a leader.
                  2  The job is dead.
                  3  The job was canceled.
                  4  The job has not ended within --timeout.
                  5  The queue never had the job, or no longer remembers it.
                  6  The job is done, but its result was too large, was erased or found no space.

                Examples:
                  wiber job wait mail welcome-42 --key acme
                  wiber job wait reports monthly --timeout 5m > result.json
                  wiber job wait exports orders --raw > orders.csv
                """
        )

        @OptionGroup var names: Names
        @Option(
            help: ArgumentHelp(
                "Stop waiting after this long, which does not cancel the job. (default: no limit)",
                valueName: "duration"
            )
        )
        var timeout: TimeArgument?
        @Flag(help: "Print a result that is text as it is, and not as a JSON string.")
        var raw = false
        @OptionGroup var client: ClientOptions

        func validate() throws {
            guard !raw || client.output == .text else {
                throw ValidationError("Use either --raw or --json, not both.")
            }
        }

        func run() async throws {
            try await client.guarded {
                let job = try await client.connected(as: "job wait", awaitEnd)
                let (status, text) = outcome(of: job)
                switch client.output {
                case .json: Terminal.say(JobText.line(ofJSON: JobStatus.table.encode(job)))
                case .text:
                    printResult(of: job)
                    Terminal.printError(Terminal.safe(text))
                }
                if status != 0 { throw ExitCode(status) }
            }
        }

        private func printResult(of job: JobStatus) {
            guard let bytes = job.resultBytes ?? (raw ? job.result.map(Self.unquoted) : nil) else {
                if let json = job.result { Terminal.say(JobText.line(ofJSON: json)) }
                return
            }
            guard !Terminal.isOutputInteractive || JobText.isPrintable(bytes) else {
                return Terminal.printError(
                    "The result has bytes that could control the terminal. To get it, redirect the"
                        + " output to a file or a pipe."
                )
            }
            MessagePrinter.write(bytes)
        }

        /// Returns the text of a JSON string, or any other JSON as it is.
        private static func unquoted(_ json: [UInt8]) -> [UInt8] {
            json.withUnsafeBytes { bytes in
                var reader = JSONReader(bytes)
                // Half of a surrogate pair has no form in UTF-8.
                guard let text = (try? reader.byteString())?.utf8,
                    String(validating: text, as: UTF8.self) != nil
                else { return json }
                return text
            }
        }

        /// Returns the job's final status, or its status at the end of the timeout.
        private func awaitEnd(with server: WiberClient) async throws -> JobStatus {
            try await LongWait(server: server, timeout: timeout?.duration).run { wait in
                try .job(.jobInfo, names.id, key: names.key, in: names.queue, wait: wait)
            } until: { (job: JobStatus) in
                job.state.isFinal
            }
        }

        /// Returns the exit status, and a description for standard error.
        private func outcome(of job: JobStatus) -> (status: Int32, text: String) {
            let start = "Job \(names.id)"
            let pause = JobText.pause(of: job)
            let error = JobText.error(of: job).map { " Last error: \($0)" } ?? ""
            return switch job.state {
            case .done where job.isSkipped: (0, "\(start) was skipped, and has no result.")
            case .done where job.lacksResult:
                (6, "\(start) is done, but its result was too large, was erased or found no space.")
            case .done: (0, "\(start) is done.")
            case .dead where !job.movingTo.isEmpty:
                (2, "\(start) is dead, and moves to queue \(job.movingTo).\(error)")
            case .dead: (2, "\(start) is dead.\(error)")
            case .canceled: (3, "\(start) was canceled.")
            case .blocked, .delayed, .waiting, .running, .retrying, .canceling:
                (
                    4,
                    "\(start) has not ended in time, and is still \(job.state.rawValue).\(pause)\(error)"
                )
            case .unknown:
                (5, names.job.absence(job) + client.whereabouts(of: job, in: names.queue))
            }
        }
    }
}

extension JobStatus {
    /// Whether the job had a result that the queue does not have.
    var lacksResult: Bool { isResultDropped || result == Queue.Job.Status.standIn.bytes }
}
