import ArgumentParser
import WiberConfig
import WiberJSON
import WiberManagementAPI
import WiberNodeClient
import WiberTerminal

/// The command `wiber history`.
struct History: ParsableCommand {
    static let discussion = """
        Shows the newest messages unless --from, --since or --all is given. Each line has the \
        sequence, time (UTC), subject and payload of a message. Headers follow, indented. If there \
        are more messages, a note on standard error says how to get them. To save messages \
        for a later import, use `wiber topic export`.

        Examples:
          wiber history orders
          wiber history orders --since 1h --subject 'orders.eu.*'
          wiber history orders.eu.paid --limit 1
          wiber history orders --all --raw > orders.txt
          wiber history orders --from 1 --limit 10 --json
        """
    static let configuration = CommandConfiguration(
        commandName: "history",
        abstract: "Show stored messages.",
        discussion: discussion
    )
    @OptionGroup var options: HistoryOptions

    func run() throws { try options.run() }
}

/// The arguments and the work of `wiber history` and `wiber topic view`.
struct HistoryOptions: ParsableArguments {
    private static let defaultLimit = 100

    @Argument(help: "A topic, or a subject that a topic captures.") var topic: ProtocolToken
    @Option(help: ArgumentHelp("Show at most this many messages. (default: 100)", valueName: "n"))
    var limit: Int?
    @Flag(help: "Show all messages, or all from --from or --since on.") var all = false
    @OptionGroup var read: ReadOptions

    func validate() throws {
        guard limit ?? 1 >= 1 else { throw ValidationError("--limit must be at least 1.") }
        guard limit == nil || !all else {
            throw ValidationError("Use either --limit or --all, not both.")
        }
    }

    func run() throws {
        try read.client.guarded {
            let server = try TopicClient(servers: read.client.server)
            guard let found = try server.findTopic(topic.text) else {
                throw ClientError.noTopic(topic)
            }
            let selection = read.selection(topic, in: found.name)
            let lines = MessageOutput(read.printer, topic: found.name)
            defer { lines.flush() }
            let reader = HistoryReader(server, topic: found, where: selection) { lines.flush() }
            let most = all ? nil : limit ?? Self.defaultLimit
            var output = HistoryOutput(lines, topic: found.name, limit: most, printer: read.printer)
            if let start = try read.start(in: reader) ?? (all ? 1 : nil) {
                let next = try reader.read(from: start, limit: most ?? .max) { output.add($0) }
                output.finish(start: start, more: next.map { .newer(next: $0) })
            } else {
                let (messages, hasOlder) = try reader.newest(most ?? .max)
                for message in messages { output.add(message) }
                output.finish(start: found.firstSequence, more: hasOlder ? .older : nil)
            }
        }
    }
}

/// Prints messages as they are read, so that a whole topic never has to fit in memory.
private struct HistoryOutput {
    /// Messages that were left out because of the limit.
    enum More {
        case older
        case newer(next: UInt64)
    }

    private let topic: String
    private let limit: Int?
    private let isJSON: Bool
    private let lines: MessageOutput
    private var count = 0

    init(_ lines: MessageOutput, topic: String, limit: Int?, printer: MessagePrinter) {
        self.lines = lines
        self.topic = topic
        self.limit = limit
        isJSON = printer == .json
    }

    mutating func add(_ message: StoredMessage) {
        count += 1
        guard isJSON else { return lines.add(message) }
        lines.add(element: message, after: count == 1 ? opening(from: message.sequence) : ",")
    }

    func finish(start: UInt64, more: More?) {
        lines.flush()
        guard !isJSON else {
            var tail = "],\"count\":\(count),\"more\":\(more != nil)"
            if case .newer(let next)? = more { tail += ",\"next\":\(next)" }
            return Terminal.say((count == 0 ? opening(from: start) : "") + tail + "}")
        }
        let shown = Plural.of(count, "message")
        switch more {
        case .older?:
            Terminal.printError(
                "Showing the newest \(shown). Use --all or --limit to see older ones."
            )
        case .newer(let next)?:
            Terminal.printError("Showing \(shown). Continue with --from \(next), or use --all.")
        case nil: if count == 0 { Terminal.printError("No matching messages in topic \(topic).") }
        }
    }

    /// The start of an object with the keys of the text protocol's reply to `HISTORY`.
    private func opening(from: UInt64) -> String {
        let limit = limit.map { "\($0)" } ?? "null"
        let name = String(decoding: topic.encodedJSON, as: UTF8.self)
        return "{\"topic\":\(name),\"from\":\(from),\"limit\":\(limit),\"messages\":["
    }
}
