import ArgumentParser
import WiberBase
import WiberClient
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

                Examples:
                  wiber job add reports "monthly"
                  wiber job add mail "Ada" --key acme --id welcome-42
                  wiber job add sync "user 7" --unique-id user-7
                  wiber job add mail --file mail.json --subject mail.acme.invoice --delay 2h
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
            guard id == nil || payload != nil || file != nil else {
                throw ValidationError("--id identifies one job. Pass a payload or --file.")
            }
            guard uniqueID == nil || payload != nil || file != nil else {
                throw ValidationError("--unique-id identifies one job. Pass a payload or --file.")
            }
            guard expires == nil || message.headers[Header.expires.description] == nil else {
                throw ValidationError(
                    "Use either --expires or the \(Header.expires) header, not both."
                )
            }
            // The real subject is known only once the queue's settings are.
            try publication(to: "job").validate()
        }

        func run() async throws {
            var target = ""
            try client.guarded {
                target = try findQueue().subjectOfJob(key: key, given: subject?.text)
            }
            try await publication(to: target).run()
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
            let deadline = expires.flatMap {
                HeaderArgument(argument: "\(Header.expires):\($0.text)")
            }
            if let deadline { command.message.header.append(deadline) }
            command.client = client
            return command
        }
    }
}
