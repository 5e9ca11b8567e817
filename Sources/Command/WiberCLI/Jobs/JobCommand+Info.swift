import ArgumentParser
import WiberBase
import WiberClient
import WiberJSON
import WiberJetStream
import WiberManagementAPI
import WiberNodeClient
import WiberOperations
import WiberTerminal

extension JobCommand {
    struct Info: AsyncParsableCommand {
        /// The reason why a job that the queue knows is shown without its headers and payload.
        private enum Omission: String {
            case deleted, forbidden

            var text: String {
                switch self {
                case .deleted: "The job has ended, so its payload is deleted."
                case .forbidden: "This user may not read the job's headers and payload."
                }
            }
        }

        private struct Report {
            var status: JobStatus
            var message: StoredMessage?
            var omission: Omission?
        }

        static let configuration = CommandConfiguration(
            commandName: "info",
            abstract: "Show a job's state, progress, result, last error, headers and payload.",
            discussion: """
                The state is blocked, delayed, waiting, running, retrying, canceling, dead, done or \
                canceled. It is unknown if the queue never had the job, or no longer remembers it.

                Control characters are escaped, and a payload that is not UTF-8 is shown in Base64. \
                A terminal gets the first 4 KiB of the payload. For its exact bytes, use --raw. \
                For a job of Celery or Dramatiq, its task and arguments replace the payload.

                A job that is done or canceled no longer has a payload, and a user may lack the \
                permission to read it. With --json, the field payload_omitted is then `deleted` or \
                `forbidden`.

                Examples:
                  wiber job info mail welcome-42 --key acme
                  wiber job info reports @17 --json
                  wiber job info images logo --raw > logo.png
                """,
            aliases: ["status"]
        )

        @OptionGroup var names: Names
        @Flag(help: "Print only the payload's bytes, without a final newline.") var raw = false
        @OptionGroup var client: ClientOptions

        func validate() throws {
            guard !raw || client.output == .text else {
                throw ValidationError("Use either --raw or --json, not both.")
            }
        }

        func run() async throws {
            try await client.guarded {
                let report = try await client.connected(as: "job", read)
                switch client.output {
                case .text where raw: try printPayload(report)
                case .text: print(report)
                case .json: printJSON(report)
                }
            }
        }

        private func read(with server: WiberClient) async throws -> Report {
            var report = Report(status: try await names.job.call(.jobInfo).send(with: server))
            if report.status.state == .unknown { return report }
            if ![.done, .canceled].contains(report.status.state) {
                do {
                    report.message = try await QueueCall.message(
                        ofJob: names.id,
                        key: names.key,
                        in: names.queue,
                        with: server
                    )
                } catch  where !raw && ClientError(reporting: error)?.failure.code == .forbidden {
                    report.omission = .forbidden
                    return report
                }
            }
            // The job may also have ended between the two requests.
            if report.message == nil { report.omission = .deleted }
            report.status.task = report.message?.payload.withUnsafeBytes {
                FrameworkTask(payload: $0)
            }
            return report
        }

        private func print(_ report: Report) {
            let title = "Job \(Terminal.safe(names.id)) in queue \(names.queue)"
            let (task, cuts) = (report.status.task, Terminal.isOutputInteractive)
            let rest =
                report.message.map { JobText.contents(of: $0, task: task, cuts: cuts) }
                ?? Terminal.safe(absence(in: report))
            DetailSection.print([
                DetailSection.lines(title, JobText.rows(of: report.status)), [rest],
            ])
        }

        private func absence(in report: Report) -> String {
            if let omission = report.omission { return omission.text }
            return names.job.absence(report.status)
                + client.whereabouts(of: report.status, in: names.queue)
        }

        private func printJSON(_ report: Report) {
            let status = JSONObject(JobStatus.table.encode(report.status))?.fields ?? []
            let contents = report.message.flatMap { JSONObject($0.json) }?.fields
                .filter { ["headers", "data", "data_base64"].contains($0.name) }
            var all = JSONObject(fields: status + (contents ?? []))
            all.set("payload_omitted", report.omission?.rawValue)
            Terminal.say(JobText.line(ofJSON: all.bytes))
        }

        private func printPayload(_ report: Report) throws {
            guard let message = report.message else {
                throw ClientError.failed(.notFound, absence(in: report))
            }
            guard !Terminal.isOutputInteractive || JobText.isPrintable(message.payload) else {
                throw ClientError.failed(
                    .badArguments,
                    "The payload has bytes that could control the terminal. Redirect the output"
                        + " to a file or a pipe, or omit --raw."
                )
            }
            MessagePrinter.write(message.payload)
        }
    }
}
