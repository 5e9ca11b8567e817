import ArgumentParser
import Foundation
import WiberAdminClient
import WiberBase
import WiberClient
import WiberConfig
import WiberJetStream
import WiberManagementAPI
import WiberNIO
import WiberNodeClient
import WiberOperations
import WiberTerminal

/// The command `wiber pub`.
struct Pub: AsyncParsableCommand {
    enum Priority: String, ExpressibleByArgument, CaseIterable { case high, normal, low }

    private struct LiveOutput: Document {
        let subject: String
        let published: Int
        var stored: Int?
    }

    static let configuration = CommandConfiguration(
        commandName: "pub",
        abstract: "Publish messages.",
        discussion: """
            If a topic has this name or captures this subject, the message is stored, and the \
            command prints its sequence once a majority of the replicas has it on disk. A name \
            without dots creates the topic if it is missing. A subject that no topic captures is \
            only delivered to the current subscribers, and the command fails if there are none. \
            For a job queue, the command prints the job's ID.

            With --id, --unique-id, --event-time, --delay, --priority, or a header for topics such \
            as \(Header.timeToLive), the command fails unless a topic stores the message.

            Without a payload or --file, each non-empty line of standard input is one message.

            Examples:
              wiber pub notifications "hello"
              wiber pub orders "42 paid" --id order-42
              wiber pub orders.new --file order.json -H Region:EU
              wiber pub orders.new "order {{Count}}" --templates --count 10
              wiber pub readings "21.5" --event-time 2026-11-23T08:00:00Z
              wiber pub reminders "call Ada" --delay 2h
              wiber pub jobs.acme "reset password" --priority high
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
        name: .customLong("unique-id"),
        help: ArgumentHelp(
            "In a job queue, add the job only if no unfinished job has this ID.",
            valueName: "id"
        )
    )
    var uniqueID: ProtocolToken?
    @Option(
        help: ArgumentHelp(
            "Set when the event happened: an RFC 3339 time, nanoseconds since 1970, or `now`.",
            valueName: "time"
        ),
        transform: { try EventTimeArgument($0) }
    )
    var eventTime: EventTimeArgument?
    @Option(
        help: ArgumentHelp(
            "Deliver the message later: after a duration such as 90s, or at an RFC 3339 time.",
            valueName: "duration-or-time"
        ),
        transform: DelayedCommand.delay
    )
    var delay: Delay?
    @Option(
        help: ArgumentHelp(
            "Set the priority, for consumers with --message-priorities.",
            valueName: "level"
        )
    )
    var priority: Priority?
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
        let hasTimeHeader = message.headers[Header.eventTime.description] != nil
        let rules: [(holds: Bool, problem: String)] = [
            ((1...65_536).contains(window), "--window must be from 1 to 65536."),
            ((1...1_000_000_000).contains(count), "--count must be from 1 to 1000000000."),
            (reply == nil || core, "--reply requires --core."),
            (
                optionHeaders.isEmpty || !core,
                "\(optionHeaders.first?.option ?? "") needs a topic, so it cannot be used with"
                    + " --core."
            ),
            (
                delay == nil || message.headers[Delay.header] == nil,
                "Use either --delay or the \(Delay.header) header, not both."
            ),
            (
                priority == nil || message.headers[Header.priority.description] == nil,
                "Use either --priority or the \(Header.priority) header, not both."
            ),
            (
                uniqueID == nil || !readsLines && count == 1,
                "--unique-id identifies one job. Pass a payload or --file, without --count."
            ),
            (
                uniqueID == nil || message.headers[Header.uniqueID.description] == nil,
                "Use either --unique-id or the \(Header.uniqueID) header, not both."
            ),
            (payload == nil || file == nil, "Use either a payload or --file, not both."),
            (!readsLines || count == 1, "--count requires a payload or --file."),
            (
                id == nil || !readsLines && count == 1,
                "--id identifies one message. Pass a payload or --file, without --count."
            ),
            (
                eventTime == nil || !hasTimeHeader,
                "Use either --event-time or the \(Header.eventTime) header, not both."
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
            if core { return try await publishLive(body, isStorageExpected: false) }
            let node = try TopicClient(servers: client.server)
            let found = node.management.isWiber ? try node.findTopic(storing: topic.text) : nil
            let isLocal = node.management.isWiber && (found != nil || topic.isPlainName)
            let needsTopic = try checkHeaders(isLocal: isLocal, kind: found?.kind)
            guard isLocal || needsTopic else {
                return try await publishLive(body, isStorageExpected: node.management.isWiber)
            }
            guard isLocal else {
                // Only an acknowledgement shows whether another account or server has the topic.
                let report = PublishReport(topic: topic.text, isNew: false, format: client.output)
                return try await storeOverNATS(body, at: node.management.servers, report)
            }
            var report = PublishReport(
                topic: found?.name ?? topic.text,
                isNew: found == nil,
                format: client.output
            )
            report.isQueue = found?.kind == TopicKind.queue.rawValue
            report.isJobDelayed = delaysJob(in: found?.queue)
            report.messageID = headers[Header.id.description].flatMap { $0.isEmpty ? nil : $0 }
            report.uniqueID = headers[Header.uniqueID.description]
            report.replaceID = headers[Header.replaceID.description]
            // The replies of the text protocol lack a job's UUID.
            report.usesUUIDs = found?.queue?.ids == "uuid"
            if report.usesUUIDs || !fitsTextProtocol(body) {
                try await prepareSubject(found, on: node)
                try await storeOverNATS(body, at: node.management.servers, report)
                ScheduleWarning.didPublish(pattern: message.headers[Header.schedule.description])
            } else if let body {
                try store(String(decoding: body, as: UTF8.self), on: node, &report)
            } else {
                try storeLines(on: node, &report)
            }
        }
    }

    /// Whether a job is not due at once; its own delay replaces that of its queue.
    private func delaysJob(in queue: TopicQueueSettings?) -> Bool {
        guard let text = headers[Delay.header] else { return queue?.delayMs ?? 0 > 0 }
        switch Delay(parsing: text) {
        case .after(let duration): return duration > .zero
        case .until(let time): return time > .now
        case nil: return false
        }
    }

    /// Returns whether a header needs a topic, and throws if the subject's topic would ignore it.
    ///
    /// `isLocal` tells whether a Wiber topic of this account captures the subject, or is created.
    private func checkHeaders(isLocal: Bool, kind: String?) throws -> Bool {
        guard let (need, header) = StorageNeed.strictest(of: headers) else { return false }
        let missing: String? =
            switch need {
            case .topic: nil
            case .wiberTopic: isLocal ? nil : "a Wiber topic"
            case .queue: kind == TopicKind.queue.rawValue ? nil : "a job queue"
            }
        guard let missing else { return true }
        let option = optionHeaders.first { $0.header == header }?.option
        throw ClientError.failed(
            .noTopic,
            "Nothing was published: \(option ?? "the header \(header)") needs \(missing) that"
                + " captures '\(topic)'."
        )
    }

    /// The text protocol has no headers, and its payload is one non-empty line of text.
    private func fitsTextProtocol(_ body: [UInt8]?) -> Bool {
        guard topic.fitsTextProtocol, count == 1, message.header.isEmpty, !message.templates,
            delay == nil, priority == nil, uniqueID == nil
        else { return false }
        // No command takes both an ID and an event time.
        guard id == nil || eventTime == nil else { return false }
        guard let body else { return true }
        return !body.isEmpty && !body.contains(10) && !body.contains(13)
            && String(validating: body, as: UTF8.self) != nil
    }

    // MARK: The text protocol

    private func store(_ text: String, on node: TopicClient, _ report: inout PublishReport) throws {
        let attribute: TopicClient.Attribute? =
            id.map { .id($0.text) } ?? eventTime.map { .eventTime($0.text) }
        let stored = try awaitingAcknowledgement {
            try node.publish(text, to: topic.text, with: attribute)
        }
        report.stored(stored.sequence, isDuplicate: stored.isDuplicate)
    }

    private func storeLines(on node: TopicClient, _ report: inout PublishReport) throws {
        promptForLines()
        var bar = ProgressBar(what: "stored")
        defer { bar.finish() }
        var publisher = BulkPublisher(node, topic: topic.text, window: window) { eventTime?.text }
        let (stored, sequence) = try publisher.run { bar.show($0) }
        bar.finish()
        report.stored(count: stored, last: sequence)
    }

    // MARK: The NATS protocol

    /// NATS addresses subjects only, so a topic must capture the name that the user gave.
    private func prepareSubject(_ found: TopicReport?, on node: TopicClient) async throws {
        guard let found else { return try await node.createImplicitTopic(topic.text) }
        if let reason = found.inertReason { throw ClientError.failed(.badState, reason) }
        guard found.name.hasSameBytes(as: topic.text), !found.captures(topic.text) else { return }
        let remedy =
            found.subjects.isEmpty
            ? "Give it a subject with `wiber topic edit`."
            : "Publish to one of its subjects (\(found.subjects.joined(separator: ", ")))."
        throw ClientError.failed(
            .badArguments,
            "Topic \(topic) does not capture its own name, so by name it accepts only one line of "
                + "text without headers. \(remedy)"
        )
    }

    private func storeOverNATS(
        _ body: [UInt8]?,
        at node: Servers,
        _ report: PublishReport
    ) async throws {
        try await WiberClient.withCommandConnection(node, name: "wiber pub") { server in
            try await store(body, on: server, report)
        }
    }

    @MainActor
    private func store(
        _ body: [UInt8]?,
        on server: WiberClient,
        _ report: PublishReport
    ) async throws {
        var report = report
        var index: Int = 0
        try await forEachPayload(body) { payload in
            var headers: Headers = headers
            if let id = workflowID(of: payload, at: index) {
                (headers[Header.id.description], report.messageID) = (id, id)
            }
            index += 1
            do {
                let stored = try await server.storeOnce(
                    topic.text,
                    payload,
                    headers: headers,
                    in: report.topic
                )
                if report.usesUUIDs { report.uuid = stored.jobID }
                report.isReplacement = stored.isReplacement
                if headers[Delay.header] == nil {
                    report.topic = stored.topic
                    report.stored(stored.sequence, isDuplicate: stored.isDuplicate)
                } else {
                    report.delayed(id: stored.sequence, isDuplicate: stored.isDuplicate)
                }
            } catch let error as WiberError where error.mayBeStored {
                throw ClientError.undecided(topic: topic.text, cause: error.message)
            }
        }
    }

    /// Returns the ID that a workflow's job gets if it has none, so that a repeat adds nothing.
    private func workflowID(of payload: [UInt8], at index: Int) -> String? {
        let headers: Headers = headers
        guard headers[Header.workflow.description] != nil, headers[Header.id.description] == nil
        else { return nil }
        let lines: [String] = [topic.text] + headers.map { "\($0.name):\($0.value)" } + ["", ""]
        let content: [UInt8] = Array(lines.joined(separator: "\n").utf8) + payload
        let request: [UInt8] = JobSubmission.requestID(content.withUnsafeBytes(sha256Digester))
        return JobSubmission.id(at: index, of: request).text
    }

    /// Returns the number of messages, once the server has all of them.
    @MainActor private func publish(_ body: [UInt8]?, on server: WiberClient) async throws -> Int {
        var published = 0
        let errors = FirstServerError(of: server)
        try await forEachPayload(body) { payload in
            // The lines of standard input may never end.
            try errors.check()
            try await server.publish(
                topic.text,
                Payload(payload),
                headers: headers,
                replyTo: reply?.text
            )
            published += 1
        }
        try await server.flush()
        // Closing ends the events. A denied publish is reported only there.
        try await server.close()
        try await errors.checkAfterClose()
        return published
    }

    private func publishLive(_ body: [UInt8]?, isStorageExpected: Bool) async throws {
        let published: Int
        do {
            // A reconnect would hide the loss of the messages in transit.
            published = try await WiberClient.withCommandConnection(
                client.server,
                name: "wiber pub",
                reconnects: false,
                reportsNoReceivers: !core
            ) { try await publish(body, on: $0) }
        } catch let error as WiberError where error.code == .noResponders {
            throw ClientError.failed(
                .noTopic,
                "A message was neither stored nor received: no topic captures '\(topic)', and no"
                    + " client subscribes to it. Create a topic with `wiber topic add`, or pass"
                    + " --core to accept that."
            )
        }
        var output = LiveOutput(subject: topic.text, published: published)
        var text = "Published \(Plural.of(published, "message")) to \(topic)."
        if isStorageExpected {
            output.stored = 0
            text += " Nothing was stored in this account: no topic captures this subject."
        }
        switch client.output {
        case .text: Terminal.say(text)
        case .json: Terminal.printJSON(output)
        }
    }

    /// The given options that set a header, all of which need a topic.
    private var optionHeaders: [(option: String, header: String, value: String)] {
        let all: [(String, Header, String?)] = [
            ("--id", .id, id?.text), ("--unique-id", .uniqueID, uniqueID?.text),
            ("--event-time", .eventTime, eventTime?.text), ("--delay", .delay, delay?.text),
            ("--priority", .priority, priority?.rawValue),
        ]
        return all.compactMap { option, header, value in
            value.map { (option, header.description, $0) }
        }
    }

    private var headers: Headers {
        var headers = message.headers
        for (_, name, value) in optionHeaders { headers.add(name, value) }
        return headers
    }

    @MainActor
    private func forEachPayload(
        _ body: [UInt8]?,
        _ send: @MainActor ([UInt8]) async throws -> Void
    ) async throws {
        guard let body else {
            promptForLines()
            var number = 0
            return try await PayloadFile.forEachLine { line in
                number += 1
                try await send(message.expand(line, number: number))
            }
        }
        for number in 1...count { try await send(message.expand(body, number: number)) }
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
