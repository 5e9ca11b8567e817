import ArgumentParser
import WiberAdminClient
import WiberClient
import WiberManagementAPI
import WiberNodeClient
import WiberTerminal

/// The command `wiber sub`.
struct Sub: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "sub",
        abstract: "Subscribe to a topic or a subject.",
        discussion: """
            With a topic, shows each message once it is stored: its sequence, time (UTC), subject, \
            payload and headers. If the topic does not exist, the command waits for it and creates \
            nothing. If the connection is lost, it reconnects for up to 30 seconds and resumes after \
            the last message.

            With a subject (anything with a dot or a wildcard), --core or --queue, shows live \
            messages whether or not they are stored, like `nats sub`. This works with any NATS \
            server. Add --from, --since or --all to read a subject from the topic that captures it. \
            Live messages are missed during a reconnect, and dropped once 64 MiB wait for the \
            output. The command reports both on standard error.

            With --order event-time, messages are held back and shown in the order of their event \
            times (see `wiber pub --event-time`). A message is late if an earlier one has an event \
            time that is more than --window after its own. A late message is shown at once and \
            marked LATE. One second after the last message with an event time, all held messages \
            are shown.

            Examples:
              wiber sub orders
              wiber sub orders --all --subject 'orders.eu.*'
              wiber sub orders --from 1 --count 10 --json
              wiber sub readings --order event-time --window 250ms
              wiber sub 'orders.*.new' --queue workers
            """,
        aliases: ["subscribe"]
    )

    @Argument(help: "A topic, or a subject. Subjects may contain wildcards.") var topic:
        ProtocolToken
    @Option(help: ArgumentHelp("Exit after this many messages.", valueName: "n")) var count: Int?
    @Flag(help: "Start at the oldest stored message.") var all = false
    @Flag(help: "Treat a name without dots as a subject, and show live messages.") var core = false
    @Option(
        help: ArgumentHelp("Share the messages with this queue group.", valueName: "name")
    )
    var queue: ProtocolToken?
    @OptionGroup var ordering: OrderOptions
    @OptionGroup var read: ReadOptions

    private var replays: Bool { all || read.from != nil || read.since != nil }
    /// Whether live NATS messages cannot serve the request.
    private var needsTopic: Bool { replays || ordering.eventTimeOrder != nil }

    func validate() throws {
        if let count, count < 1 { throw ValidationError("--count must be at least 1.") }
        if all, read.from != nil || read.since != nil {
            throw ValidationError("Use only one of --all, --from and --since.")
        }
        if replays, core || queue != nil {
            throw ValidationError(
                "--core and --queue show only live messages. Remove --all, --from or --since."
            )
        }
        if ordering.order == .eventTime, core || queue != nil {
            throw ValidationError("--order event-time reads a topic. Remove --core and --queue.")
        }
        if queue != nil, read.subject != nil {
            throw ValidationError("With --queue, pass the filter in place of the topic.")
        }
        if SubjectFilter(topic.text) == nil {
            throw ValidationError("Invalid subject '\(topic)': separate its tokens with dots.")
        }
    }

    func run() async throws {
        try await read.client.guarded {
            if core || queue != nil || !topic.isName && !needsTopic { return try await listen() }
            let node = try TopicClient(servers: read.client.server)
            if !node.management.isWiber, !needsTopic { return try await listen() }
            if !topic.isPlainName, !needsTopic,
                try node.findTopic(topic.text)?.name.hasSameBytes(as: topic.text) != true
            {
                return try await listen()
            }
            var subscription = try subscription(on: node)
            try subscription.run(on: node)
        }
    }

    private func subscription(on node: TopicClient) throws -> TopicSubscription {
        let found = try node.findTopic(topic.text)
        guard found != nil || topic.isPlainName else { throw ClientError.noTopic(topic) }
        let name = found?.name ?? topic.text
        let selection = read.selection(topic, in: name)
        var start = all ? 1 : read.from
        if let found, start == nil {
            start = try read.start(in: HistoryReader(node, topic: found, where: selection))
        }
        let notice =
            found == nil
            ? "Waiting for topic \(name), which does not exist yet. "
                + "To listen to the subject '\(name)' without a topic, add --core."
            : "Subscribed to topic \(name)."
        // A topic that does not exist yet has only new messages.
        let position: TopicSubscription.Start =
            if let found, start == nil { .new(after: found.lastSequence) } else { .at(start ?? 1) }
        return TopicSubscription(
            topic: name,
            servers: try read.client.server,
            start: position,
            order: ordering.eventTimeOrder,
            count: count ?? .max,
            notice: read.printer == .text ? notice : nil,
            isWanted: selection,
            output: MessageOutput(read.printer, topic: name)
        )
    }

    private func listen() async throws {
        try await read.client.connected(as: "sub") { try await listen(on: $0) }
    }

    @MainActor private func listen(on server: WiberClient) async throws {
        let live = try await LiveSubscription(to: topic.text, queue: queue?.text, on: server)
        if read.printer == .text { Terminal.printError("Listening for live messages on \(topic).") }
        var number = 0
        try await live.run { message in
            guard read.subject?.matches(message.subject) ?? true else { return true }
            number += 1
            read.printer.print(message, number: number)
            return number != count
        }
    }
}
