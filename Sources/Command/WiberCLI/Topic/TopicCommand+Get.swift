import ArgumentParser
import WiberAdminClient
import WiberBase
import WiberManagementAPI
import WiberTerminal

extension TopicCommand {
    struct Get: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "get",
            abstract: "Read one message.",
            discussion: """
                Select the message by sequence, by subject or by time. The read sees every message \
                that was acknowledged before it. The first lookup by subject makes the node scan \
                the topic once.

                Examples:
                  wiber topic get orders 17
                  wiber topic get orders 17 --raw > payload.bin
                  wiber topic get orders --last orders.eu.paid
                  wiber topic get orders --next orders.eu.paid --from 18 --json
                  wiber topic get orders --since 2026-11-23T08:00:00Z
                """
        )
        @Argument(help: "The topic.") var topic: ProtocolToken
        @Argument(help: "The message's sequence.") var sequence: UInt64?
        @Option(
            name: [.long, .customLong("last-for")],
            help: "Read the newest message with this subject (no wildcards)."
        )
        var last: ProtocolToken?
        @Option(help: "Read the first message with this subject (no wildcards).") var next:
            ProtocolToken?
        @Option(help: "With --next, start the search at this sequence.") var from: UInt64?
        @Option(
            help: ArgumentHelp(
                "Read the first message since this age (30s, 1h, 7d) or time (2026-11-23T08:00:00Z).",
                valueName: "age-or-time"
            ),
            transform: ReadOptions.time
        )
        var since: Timestamp?
        @Flag(help: "Print only the payload's bytes, without a final newline.") var raw = false
        @OptionGroup var client: ClientOptions

        func validate() throws {
            let ways = [sequence != nil, last != nil, next != nil, since != nil].count { $0 }
            guard ways == 1 else {
                throw ValidationError(
                    "Pass exactly one of: a sequence, --last SUBJECT, --next SUBJECT, --since TIME."
                )
            }
            guard !raw || client.output == .text else {
                throw ValidationError("Use either --raw or --json, not both.")
            }
            guard from == nil || next != nil else {
                throw ValidationError("--from requires --next SUBJECT.")
            }
        }

        func run() async throws {
            try await client.guarded {
                let reply = try await read(
                    from: ManagementClient(servers: client.serverWithAccount)
                )
                switch client.output {
                case .json: Terminal.say(reply.text)
                case .text where raw: MessagePrinter.write(try reply.value.payload)
                case .text: Terminal.show(try reply.value)
                }
            }
        }

        private func read(from api: ManagementClient) async throws -> Received<StoredMessage> {
            if let sequence {
                return try await api.call(API.messages.read, topic.text, "\(sequence)")
            }
            let query = [
                "since": since?.rfc3339, "last": last?.text, "next": next?.text,
                "from": from?.description,
            ]
            return try await api.call(API.messages.find, topic.text, query: query)
        }
    }
}

extension Terminal {
    /// Prints a message with one field per line.
    fileprivate static func show(_ message: StoredMessage) {
        var fields: [(name: String, value: String?)] = [
            ("sequence", "\(message.sequence)"), ("time", message.time),
            ("lamport", message.lamport?.description), ("event_time", message.eventTime),
            ("subject", message.subject), ("id", message.id),
        ]
        for (name, values) in (message.headers ?? [:]).sorted(by: { $0.key < $1.key }) {
            fields += values.map { ("header", "\(name): \($0)") }
        }
        fields.append(("headers", message.headersBase64.map { "base64:\($0)" }))
        fields.append(("data", message.data ?? "base64:\(message.dataBase64 ?? "")"))
        let rows = fields.compactMap { name, value in value.map { [name, safe($0)] } }
        // The payload is never wrapped, so that it can be copied.
        Table(columns: [.label, .label], rows: rows).print()
    }
}
