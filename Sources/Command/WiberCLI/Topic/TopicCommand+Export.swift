import ArgumentParser
import WiberBase
import WiberClient
import WiberManagementAPI
import WiberNodeClient
import WiberTerminal

extension TopicCommand {
    struct Export: AsyncParsableCommand {
        private struct Output: Document {
            let topic, file: String
            let exported: Int
        }

        static let configuration = CommandConfiguration(
            commandName: "export",
            abstract: "Write a topic's messages as lines of JSON.",
            discussion: """
                Each line has a message's subject, headers and payload, as `data` or `data_base64`. \
                `wiber topic import` loads the result into any topic. Messages that are published \
                after the start are left out. If the topic deletes messages before the command has \
                read them, it writes the others and exits with status 1.

                Examples:
                  wiber topic export orders orders.jsonl
                  wiber topic export orders --since 7d --until 1d | gzip > week.jsonl.gz
                  wiber topic export orders --subject 'orders.eu.>' | wiber topic import europe
                """
        )
        @Argument(help: "The topic.") var topic: ProtocolToken
        @Argument(help: "The file to write, or - for standard output.", completion: .file())
        var file = "-"
        @Option(
            help: ArgumentHelp(
                "Start at this age (30s, 1h, 7d) or time (2026-11-23T08:00:00Z).",
                valueName: "age-or-time"
            ),
            transform: ReadOptions.time
        )
        var since: Timestamp?
        @Option(
            help: ArgumentHelp("Stop before this age or time.", valueName: "age-or-time"),
            transform: ReadOptions.time
        )
        var until: Timestamp?
        @Option(
            help: ArgumentHelp(
                "Write only messages with this subject. Wildcards are allowed.",
                valueName: "filter"
            ),
            transform: ReadOptions.filter
        )
        var subject: SubjectFilter?
        @OptionGroup var confirmation: Confirmation
        @OptionGroup var client: ClientOptions

        func validate() throws {
            if let since, let until, until < since {
                throw ValidationError("--until must not be earlier than --since.")
            }
        }

        func run() async throws {
            try await client.guarded {
                let node = try TopicClient(servers: client.server)
                let name = try node.topic(named: topic).name
                let output = try ObjectOutput(file, object: name + ".jsonl")
                if output.replacesFile {
                    let action = "overwrite the file \(Terminal.safe(output.path))"
                    try confirmation.require(to: action, output: client.output)
                }
                let export = try TopicExport(
                    node,
                    topic: name,
                    matching: subject,
                    since: since,
                    until: until
                )
                try await write(export, to: output)
                report(export.count, to: output.path)
            }
        }

        private func write(_ export: TopicExport, to output: ObjectOutput) async throws {
            var (progress, lost) = (ProgressBar(what: "read", goal: export.readCountMax), 0)
            defer { progress.finish() }
            if file == "-" {
                let showsProgress = !Terminal.isOutputInteractive
                lost = try export.run { lines in
                    Terminal.output(lines)
                    if showsProgress { progress.show(export.readCount) }
                }
            } else {
                // Only a temporary file needs to be cleaned up.
                if output.isFile { Interruption.catchSignals() }
                try await output.write { write in
                    lost = try export.run { lines in
                        try Interruption.check()
                        try write(lines)
                        progress.show(export.readCount)
                    }
                }
            }
            guard lost > 0 else { return }
            throw ClientError.failed(
                .badState,
                "The export has \(Units.count(export.count, "message")), but is incomplete: topic"
                    + " \(topic) deleted up to \(Units.count(lost)) more before they were read."
                    + " Repeat the command, or use `wiber backup`."
            )
        }

        private func report(_ count: Int, to path: String) {
            let text = "Exported \(Units.count(count, "message")) of topic \(topic)"
            guard file != "-" else { return Terminal.printError(text + ".") }
            client.report(
                "\(text) to \(path).",
                Output(topic: topic.text, file: path, exported: count)
            )
        }
    }
}

extension TopicClient {
    /// Finds a topic by its name, and not by one of its subjects.
    func topic(named name: ProtocolToken) throws -> TopicReport {
        guard let found = try findTopic(name.text) else {
            throw ClientError.failed(.noTopic, APIFailure.noTopic(name).error)
        }
        guard found.name.hasSameBytes(as: name.text) else {
            throw ClientError.failed(
                .badArguments,
                "'\(name)' is a subject of topic \(found.name). Pass the topic's name."
            )
        }
        return found
    }
}
