import ArgumentParser
import Glibc
import WiberAdminClient
import WiberBase
import WiberManagementAPI
import WiberNodeClient
import WiberTerminal

extension TopicCommand {
    struct Import: ParsableCommand {
        private struct Output: Document {
            let topic: String
            let stored, alreadyImported, duplicates, newSubjects, newIds: Int
            let removedHeaders: [String]
            let lastSequence: UInt64?
        }

        static let configuration = CommandConfiguration(
            commandName: "import",
            abstract: "Store the messages of an export in a topic.",
            discussion: """
                Reads the lines of `wiber topic export`, and stores them in their order, with new \
                sequences and times. The command stops at the first line that it cannot store. If \
                you repeat it, it continues after the last line that the topic has.

                A subject that the topic does not capture is renamed: orders.eu becomes copy.eu in \
                topic copy. Headers that had their effect at the first publish, such as conditions \
                and rollups, are removed. The command reports both.

                Examples:
                  wiber topic import orders orders.jsonl
                  gunzip < week.jsonl.gz | wiber topic import orders
                """
        )
        /// The number of messages from which the search for an earlier import takes a while.
        private static let largeTopic: UInt64 = 1_000_000

        @Argument(help: "The topic, which must exist.") var topic: ProtocolToken
        @Argument(help: "The file to read, or - for standard input.", completion: .file())
        var file = "-"
        @Flag(help: "Store every line, even if the topic has it from an earlier import.")
        var again = false
        @OptionGroup var client: ClientOptions

        var remedy: String { "Repeat the command\(again ? " without --again" : "") to continue." }

        func validate() throws {
            guard file != "-" || isatty(STDIN_FILENO) != 1 else {
                throw ValidationError("Pass a file, or redirect standard input.")
            }
        }

        func run() throws {
            try client.guarded {
                let input = file == "-" ? dup(STDIN_FILENO) : open(file, O_RDONLY | O_CLOEXEC)
                guard input >= 0 else { throw OutputFile.failure(file) }
                defer { close(input) }
                let node = try TopicClient(servers: client.server)
                let found = try node.topic(named: topic)
                let job = try TopicImport(
                    from: input,
                    name: file == "-" ? "standard input" : file,
                    into: found.name,
                    on: node,
                    servers: client.server,
                    isRepetition: again
                )
                if !again, found.messages >= Self.largeTopic {
                    Terminal.printError("Searching for an earlier import. --again skips this.")
                }
                try run(job, size: Self.size(of: input))
                try report(job)
            }
        }

        /// The number of unread bytes in a file; `nil` for a pipe.
        private static func size(of input: Int32) -> Int? {
            let position = lseek(input, 0, SEEK_CUR)
            guard position >= 0 else { return nil }
            defer { lseek(input, position, SEEK_SET) }
            return Int(lseek(input, 0, SEEK_END) - position)
        }

        private func run(_ job: TopicImport, size: Int?) throws {
            var progress = ProgressBar(bytes: size)
            do {
                try job.run { progress.show($0) }
                progress.finish()
            } catch let error as ClientError {
                progress.finish()
                printNotes(job)
                let stored = job.summary.stored + job.summary.resumed
                let duplicates = job.summary.duplicates
                var state =
                    duplicates == 0 ? "" : " Left out as duplicates: \(Units.count(duplicates))."
                if stored > 0 { state += " Imported so far: \(Units.count(stored)). \(remedy)" }
                let cause = Terminal.safe(error.failure.error)
                throw ClientError.failed(error.failure.code, cause + state)
            }
        }

        private func report(_ job: TopicImport) throws {
            let summary = job.summary
            printNotes(job)
            var text = "Imported \(Units.count(summary.stored, "message")) into topic \(topic)."
            if summary.resumed > 0 {
                text +=
                    " Skipped \(Units.count(summary.resumed)) that an earlier import has stored."
            }
            if summary.duplicates > 0 {
                let left = " Left out \(Units.count(summary.duplicates))"
                guard !job.deduplicatesContent else {
                    let reason = ", because the topic takes equal payloads for duplicates."
                    throw ClientError.failed(.rejected, text + left + reason)
                }
                text += "\(left) whose IDs the topic already knows."
                if !again { text += " To store every line, add --again." }
            }
            let output = Output(
                topic: topic.text,
                stored: summary.stored,
                alreadyImported: summary.resumed,
                duplicates: summary.duplicates,
                newSubjects: summary.newSubjects,
                newIds: summary.newIDs,
                removedHeaders: summary.removedHeaders.sorted(),
                lastSequence: summary.lastSequence
            )
            client.report(text, output)
            guard !job.isConsumed, let first = summary.firstSequence,
                try TopicClient(servers: client.server).topic(named: topic).firstSequence > first
            else { return }
            Terminal.printError("Warning: The topic's limits have already deleted some of them.")
        }

        /// Says how the stored messages differ from those in the file.
        private func printNotes(_ job: TopicImport) {
            let summary = job.summary
            var notes: [String] = []
            if let (old, new) = summary.subjectExample {
                notes.append(
                    "Renamed the subject of \(Units.count(summary.newSubjects, "message")), such as"
                        + " \(old) to \(new), because the topic does not capture it."
                )
            }
            if summary.newIDs > 0 {
                notes.append(
                    "Gave \(Units.count(summary.newIDs, "message")) a new ID, because the topic"
                        + " would have dropped a duplicate."
                )
            }
            if !summary.removedHeaders.isEmpty {
                let names = summary.removedHeaders.sorted().joined(separator: ", ")
                notes.append("Removed the headers that do not apply to an import here: \(names).")
            }
            for note in notes { Terminal.printError(Terminal.safe(note)) }
        }
    }
}
