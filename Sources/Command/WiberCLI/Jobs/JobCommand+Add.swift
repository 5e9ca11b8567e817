import ArgumentParser
import WiberBase
import WiberClient
import WiberJetStream
import WiberManagementAPI
import WiberNodeClient
import WiberOperations

extension JobCommand {
    struct Add: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "add",
            abstract: "Add a job to a queue, and print its ID.",
            discussion: """
                The job is published to the queue's subject, with the key in its place: in the \
                queue `mail`, the key acme gives `mail.acme`. Without a payload or --file, each \
                non-empty line of standard input is one job.

                With --from, each line is a job in JSON, with the fields subject, key, kind, id, \
                unique_id, replace_id, payload, text, payload_base64, headers, workflow, step, \
                always, delay, expires, priority and max_attempts. The command adds up to 1,000 \
                jobs, all or none. The other options are then the defaults for all lines, and --id \
                makes the command safe to repeat.

                Examples:
                  wiber job add reports "monthly"
                  wiber job add mail "Ada" --key acme --id welcome-42
                  wiber job add sync "user 7" --unique-id user-7
                  wiber job add mail --file mail.json --subject mail.acme.invoice --delay 2h
                  wiber job add sync "user 7" --replace user-7 --delay 30s
                  wiber job add shop "17" --key acme --workflow order-17 --step 1
                  wiber job add shop --key acme --workflow order-17 --from order.jsonl
                """,
            aliases: ["create", "new"]
        )

        @Argument(help: "The queue.", transform: ConsumerNames.name) var queue: String
        @Argument(help: "The job's payload. It may be empty.") var payload: String?
        @Option(
            help: ArgumentHelp(
                "Send a file, or standard input (-), as one job.",
                valueName: "path"
            ),
            completion: .file()
        )
        var file: String?
        @Option(
            help: ArgumentHelp(
                "Add all jobs in a file of JSON lines, or in standard input (-), or else none.",
                valueName: "path"
            ),
            completion: .file()
        )
        var from: String?
        @Option(help: "The job's key, if the queue has keys.") var key: String?
        @Option(
            help: """
                Set the job's ID. A repeat adds no job within the deduplication window, or while \
                the job is unfinished.
                """
        )
        var id: ProtocolToken?
        @Option(
            name: .customLong("unique-id"),
            help: ArgumentHelp(
                "Set the job's ID. A repeat adds no job only while the job is unfinished.",
                valueName: "id"
            )
        )
        var uniqueID: ProtocolToken?
        @Option(
            help: ArgumentHelp(
                "Set the job's ID, and replace the unfinished job that has it.",
                valueName: "id"
            )
        )
        var replace: ProtocolToken?
        @Option(help: ArgumentHelp("Add the job to this workflow.", valueName: "name"))
        var workflow: String?
        @Option(
            help: ArgumentHelp(
                "Let the job wait until the lower steps of its workflow are done.",
                valueName: "n"
            )
        )
        var step: UInt64?
        @Flag(help: "Run the job also if a lower step is stuck or canceled.")
        var always: Bool = false
        @Option(
            help: ArgumentHelp("Limit the job's attempts, in place of its queue.", valueName: "n")
        )
        var maxAttempts: UInt64?
        @Option(help: "Use this subject of the queue, which includes the key.")
        var subject: ProtocolToken?
        @Option(
            help: ArgumentHelp(
                "Run the job later: after a duration such as 90s, or at an RFC 3339 time.",
                valueName: "duration-or-time"
            ),
            transform: DelayedCommand.delay
        )
        var delay: Delay?
        @Option(
            help: ArgumentHelp(
                "Give the job up unless it runs within this duration, or by this RFC 3339 time.",
                valueName: "duration-or-time"
            ),
            transform: DelayedCommand.delay
        )
        var expires: Delay?
        @Option(
            help: ArgumentHelp(
                "Set the priority, in a queue with --message-priorities.",
                valueName: "level"
            )
        )
        var priority: Pub.Priority?
        @OptionGroup var message: MessageOptions
        @OptionGroup var client: ClientOptions

        func validate() throws {
            let isOne: Bool = payload != nil || file != nil
            let steps: ClosedRange<UInt32> = WorkflowPlace.steps
            let rules: [(holds: Bool, problem: String)] = [
                (from == nil || !isOne, "Use only one of a payload, --file and --from."),
                (from == nil || !message.templates, "--templates cannot be used with --from."),
                (
                    id == nil || isOne || from != nil,
                    "--id identifies one job. Pass a payload or --file."
                ),
                (
                    uniqueID == nil || isOne,
                    "--unique-id identifies one job. Pass a payload or --file."
                ),
                (
                    replace == nil || isOne,
                    "--replace identifies one job. Pass a payload or --file."
                ),
                (
                    replace == nil || uniqueID == nil,
                    "Use either --unique-id or --replace, not both."
                ),
                (
                    workflow.map { WorkflowPlace.isValid(name: $0.utf8) } != false,
                    "--workflow needs a name of 1 to \(WorkflowPlace.nameLengthMax) bytes, without"
                        + " control characters or blanks at its ends."
                ),
                (
                    step.map { steps.contains(UInt32(clamping: $0)) } != false,
                    "--step must be from 1 to \(steps.upperBound)."
                ),
                (maxAttempts != 0, "--max-attempts must be at least 1."),
            ]
            if let broken = rules.first(where: { !$0.holds }) {
                throw ValidationError(broken.problem)
            }
            for (option, header, _) in optionHeaders where message.headers["\(header)"] != nil {
                throw ValidationError("Use either \(option) or the \(header) header, not both.")
            }
            // The real subject is known only once the queue's settings are.
            if from == nil { try publication(to: "job").validate() }
        }

        func run() async throws {
            if let from {
                return try await client.guarded {
                    let file = try JobFile(path: from, bytes: PayloadFile.read(from), defaults())
                    try await file.add(to: findQueue(), requestID: id?.text, client)
                }
            }
            var target = ""
            try client.guarded {
                target = try findQueue().subjectOfJob(key: key, given: subject?.text)
            }
            try await publication(to: target).run()
        }

        /// The given options that `wiber pub` has only as headers.
        private var optionHeaders: [(option: String, header: Header, value: String)] {
            let all: [(String, Header, String?)] = [
                ("--expires", .expires, expires?.text), ("--replace", .replaceID, replace?.text),
                ("--workflow", .workflow, workflow), ("--step", .step, step?.description),
                ("--always", .always, always ? "true" : nil),
                ("--max-attempts", .attemptsMax, maxAttempts?.description),
            ]
            return all.compactMap { option, header, value in value.map { (option, header, $0) } }
        }

        /// Returns the options as the defaults for the lines of a file.
        private func defaults() -> SubmittedJob {
            var job: SubmittedJob = SubmittedJob()
            job.subject = subject.map { ByteString($0.text) }
            job.key = key.map { ByteString($0) }
            job.workflow = workflow.map { ByteString($0) }
            job.step = step
            job.runsAlways = always ? true : nil
            job.delay = delay.map { ByteString($0.text) }
            job.expires = expires.map { ByteString($0.text) }
            job.priority = priority.map { ByteString($0.rawValue) }
            job.attemptsMax = maxAttempts
            for field in message.headers {
                let values: [String] = message.headers.values(for: field.name)
                job.headers[ByteString(field.name)] = ByteString(values.joined(separator: ","))
            }
            return job
        }

        private func findQueue() throws -> TopicReport {
            let node = try TopicClient(servers: client.server)
            guard let found = try node.findTopic(queue), found.name == queue else {
                throw ClientError.failed(
                    .noTopic,
                    "Queue '\(queue)' does not exist. List the queues with `wiber queue ls`."
                )
            }
            return found
        }

        /// Returns the `wiber pub` that adds the job.
        private func publication(to subject: String) throws -> Pub {
            var command = try Pub.parse(["--", subject])
            command.payload = payload
            command.file = file
            command.id = id
            command.uniqueID = uniqueID
            command.delay = delay
            command.priority = priority
            command.message = message
            command.message.header += optionHeaders.compactMap {
                HeaderArgument(argument: "\($0.header):\($0.value)")
            }
            command.client = client
            return command
        }
    }
}
