import ArgumentParser
import Foundation
import WiberAdminClient
import WiberConfig

/// The command `wiber pub`.
struct Pub: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        abstract: "Publish messages.",
        discussion: """
            If a topic has this name or captures this subject, the message is stored, and the \
            command prints its sequence once a majority of the replicas has it on disk. A name \
            without dots creates the topic if it is missing. A subject that no topic captures is \
            only delivered to the current subscribers.

            Without a payload or --file, each non-empty line of standard input is one message.

            Examples:
              wiber pub notifications "hello"
              wiber pub orders "42 paid" --id order-42
              wiber pub orders.new --file order.json -H Region:EU
              wiber pub orders.new "order {{Count}}" --templates --count 10
              wiber pub readings "21.5" --event-time 2026-11-23T08:00:00Z
              tail -f access.log | wiber pub access
              wiber pub lights on --core
            """,
        aliases: ["publish"]
    )
    @Argument(help: "A topic, or a subject without wildcards.") var topic: ProtocolToken
    @Argument(help: "The message body. It may be empty.") var payload: String?
    @Option(
        help: ArgumentHelp(
            "Send a file, or standard input (-), as one message.",
            valueName: "path"
        ),
        completion: .file()
    )
    var file: String?
    @Option(help: "Set a message ID. A repeat within the deduplication window is not stored again.")
    var id: ProtocolToken?
    @Option(
        help: ArgumentHelp(
            "Set when the event happened: an RFC 3339 time, nanoseconds since 1970, or `now`.",
            valueName: "time"
        ),
        transform: { try EventTimeArgument($0) }
    )
    var eventTime: EventTimeArgument?
    @Option(help: ArgumentHelp("Send the message this many times.", valueName: "n")) var count = 1
    @Flag(help: "Send like a core NATS client: create no topic and wait for no acknowledgement.")
    var core = false
    @Option(help: ArgumentHelp("Set a reply subject. Requires --core.", valueName: "subject"))
    var reply: ProtocolToken?
    @Option(
        help: ArgumentHelp("Limit the unacknowledged lines of standard input.", valueName: "n")
    )
    var window = 1_000
    @OptionGroup var message: MessageOptions
    @OptionGroup var client: ClientOptions

    private var readsLines: Bool { payload == nil && file == nil }

    func validate() throws {
        let hasTimeHeader = message.fields.contains { $0.name == EventTimeArgument.header }
        let rules: [(holds: Bool, problem: String)] = [
            ((1...65_536).contains(window), "--window must be from 1 to 65536."),
            ((1...1_000_000_000).contains(count), "--count must be from 1 to 1000000000."),
            (reply == nil || core, "--reply requires --core."),
            (payload == nil || file == nil, "Use either a payload or --file, not both."),
            (!readsLines || count == 1, "--count requires a payload or --file."),
            (
                id == nil || !readsLines && count == 1,
                "--id identifies one message. Pass a payload or --file, without --count."
            ),
            (
                eventTime == nil || !hasTimeHeader,
                "Use either --event-time or the \(EventTimeArgument.header) header, not both."
            ),
            (
                SubjectFilter(topic.text)?.isLiteral == true,
                "Cannot publish to '\(topic)': use tokens separated by single dots, without wildcards."
            ),
        ]
        if let broken = rules.first(where: { !$0.holds }) { throw ValidationError(broken.problem) }
    }

    func run() async throws {
        try await client.guarded {
            // Read first, so that a bad file creates no topic.
            let body = try payload.map { Array($0.utf8) } ?? file.map(PayloadFile.read)
            if core { return try publishLive(body, isStorageExpected: false) }
            let line = try LineClient(servers: client.server)
            guard line.isWiber else { return try publishLive(body, isStorageExpected: false) }
            let found = try line.findTopic(topic.text)
            guard found != nil || topic.isPlainName else {
                return try publishLive(body, isStorageExpected: true)
            }
            var report = PublishReport(
                topic: found?.name ?? topic.text,
                isNew: found == nil,
                format: client.output
            )
            if !fitsTextProtocol(body) {
                try await prepareSubject(found, on: line)
                try storeOverNATS(body, at: line.connection.address, &report)
            } else if let body {
                try store(String(decoding: body, as: UTF8.self), on: line, &report)
            } else {
                try storeLines(on: line, &report)
            }
        }
    }

    /// The text protocol has no headers, and its payload is one non-empty line of text.
    private func fitsTextProtocol(_ body: [UInt8]?) -> Bool {
        guard topic.fitsTextProtocol, count == 1, message.header.isEmpty, !message.templates else {
            return false
        }
        // No command takes both an ID and an event time.
        guard id == nil || eventTime == nil else { return false }
        guard let body else { return true }
        return !body.isEmpty && !body.contains(10) && !body.contains(13)
            && String(validating: body, as: UTF8.self) != nil
    }

    // MARK: The text protocol

    private func store(_ text: String, on line: LineClient, _ report: inout PublishReport) throws {
        let command =
            if let id {
                "PUBID \(topic) \(id)"
            } else if let eventTime {
                "PUBAT \(topic) \(eventTime.text)"
            } else {
                "PUB \(topic)"
            }
        let answer = try awaitingAcknowledgement { try line.request("\(command) \(text)") }
        let words = answer.split(separator: " ")
        guard let sequence = words.first.flatMap({ UInt64($0) }) else {
            throw ClientError.unexpected(answer)
        }
        report.stored(sequence, isDuplicate: words.count > 1)
    }

    private func storeLines(on line: LineClient, _ report: inout PublishReport) throws {
        promptForLines()
        var bar = ProgressBar(what: "stored")
        defer { bar.finish() }
        var publisher = BulkPublisher(line, topic: topic.text, window: window) { eventTime?.text }
        let (stored, sequence) = try publisher.run { bar.show($0) }
        bar.finish()
        report.stored(count: stored, last: sequence)
    }

    // MARK: The NATS protocol

    /// NATS addresses subjects only, so a topic must capture the name that the user gave.
    private func prepareSubject(_ found: TopicSummary?, on line: LineClient) async throws {
        guard let found else { return try await line.createImplicitTopic(topic.text) }
        guard !found.captures(topic.text) else { return }
        let subjects = found.subjects.isEmpty ? "none" : found.subjects.joined(separator: ", ")
        throw ClientError.refused(
            "Topic \(topic) does not capture its own name, so by name it accepts only one line of "
                + "text without headers. Publish to one of its subjects (\(subjects))."
        )
    }

    private func storeOverNATS(
        _ body: [UInt8]?,
        at address: ServerAddress,
        _ report: inout PublishReport
    ) throws {
        let server = try NATSCommandClient(servers: "\(address)", name: "wiber pub")
        try forEachPayload(body) { payload in
            let stored = try awaitingAcknowledgement {
                try server.store(topic.text, payload, headers: headers)
            }
            report.stored(stored.sequence, isDuplicate: stored.isDuplicate)
        }
    }

    private func publishLive(_ body: [UInt8]?, isStorageExpected: Bool) throws {
        let server = try NATSCommandClient(servers: client.server, name: "wiber pub")
        var published = 0
        try forEachPayload(body) { payload in
            try server.publish(topic.text, payload, headers: headers, reply: reply?.text)
            published += 1
            // The next line may not arrive for a long time.
            if readsLines { try server.flush() }
        }
        try server.flush()
        var fields: [String: Any] = ["subject": topic.text, "published": published]
        var text = "Published \(Plural.of(published, "message")) to \(topic)."
        if isStorageExpected {
            fields["stored"] = 0
            text += " Nothing was stored: no topic captures this subject."
        }
        switch client.output {
        case .text: Terminal.say(text)
        case .json: Terminal.printJSON(fields)
        }
    }

    private var headers: [NATSHeaderField] {
        var lines: [String] = []
        if let id { lines.append("Nats-Msg-Id:\(id)") }
        if let eventTime { lines.append("\(EventTimeArgument.header):\(eventTime.text)") }
        return message.fields + lines.compactMap { NATSHeaderField($0) }
    }

    private func forEachPayload(_ body: [UInt8]?, _ send: ([UInt8]) throws -> Void) throws {
        guard let body else {
            promptForLines()
            var number = 0
            return try PayloadFile.forEachLine { line in
                number += 1
                try send(message.expand(line, number: number))
            }
        }
        for number in 1...count { try send(message.expand(body, number: number)) }
    }

    private func promptForLines() {
        guard isatty(STDIN_FILENO) == 1 else { return }
        Terminal.printError("Type one message per line. Press Ctrl-D to finish.")
    }

    /// Reports a lost connection as an unknown outcome, because the message may have been stored.
    private func awaitingAcknowledgement<Value>(_ body: () throws -> Value) throws -> Value {
        do {
            return try body()
        } catch let error as ClientError {
            switch error {
            case .closed, .timeout:
                throw ClientError.undecided(topic: topic.text, cause: "\(error)")
            case _: throw error
            }
        }
    }
}
