import ArgumentParser
import Foundation
import Glibc
import WiberAdminClient
import WiberBase
import WiberNIO
import WiberNode
import WiberServer
import WiberTerminal

extension DataCommand {
    struct Export: ParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "export",
            abstract: "Write a stopped node's topics to a backup.",
            discussion: """
                The command needs no other node, and never changes the data directory. It exports \
                every topic that has a replica there, including messages that were not committed \
                yet. To load the result into any cluster, use `wiber restore`.

                The command also works if the node refuses to start. It skips damaged data, lists \
                the missing sequences as gaps, and still exits with status 0. The backup lacks \
                acknowledged messages that had not reached this node.

                Examples:
                  wiber data export wiber-data/n1 --to salvage
                  wiber data export wiber-data/n1 --to - > salvage.wbk
                """
        )

        @Argument(help: "A node's data directory.") var directory: String
        @Option(help: "A new or empty directory, or - for standard output.") var to: String
        @OptionGroup var outputOptions: OutputOptions
        private var output: OutputFormat { outputOptions.format }

        func run() throws {
            let path = try DataDirectories.findOne(directory, output)
            try checkDestination(path)
            let salvage = try DataDirectories.use(path, output) { disk -> NodeSalvage in
                let salvage = try NodeSalvage(disk)
                guard !salvage.topics.isEmpty else { return salvage }
                let target =
                    to == "-" ? BackupTarget(stream: STDOUT_FILENO) : try BackupTarget(folder: to)
                try ExportOperation.run(salvage, to: target)
                return salvage
            }
            let report = SalvageReport(salvage: salvage)
            guard !salvage.topics.isEmpty else {
                throw output.failure(.badState, "\(path) has no replica to export.\n\(report.text)")
            }
            if salvage.userCount > 0 {
                Terminal.printError(
                    "The export lacks \(Units.count(salvage.userCount, "stored user")). Only `wiber backup`"
                        + " saves users."
                )
            }
            let destination = to == "-" ? "" : " to \(to)"
            let text =
                "\(report.text)\nExported \(Units.count(salvage.topics.count, "topic"))\(destination)."
                + (salvage.isIntact ? "" : " The backup lacks the damaged data listed above.")
            guard to != "-" else { return Terminal.printError(text) }
            switch output {
            case .text: Terminal.say(text)
            case .json:
                var document = SalvageOutput(salvage)
                document.to = to
                Terminal.printJSON(document)
            }
        }

        private func checkDestination(_ path: String) throws {
            guard to != "-" else {
                guard isatty(STDOUT_FILENO) == 1 else { return }
                throw output.failure(
                    .badArguments,
                    "Cannot write a backup to a terminal. Redirect it to a file or a command."
                )
            }
            let source = URL(filePath: path).resolvingSymlinksInPath().path
            let target = URL(filePath: to)
            let candidates = [target, target.deletingLastPathComponent()]
            guard candidates.contains(where: { Self.isInside($0, source) }) else { return }
            throw output.failure(
                .badArguments,
                "\(to) is inside the data directory. Choose another --to."
            )
        }

        private static func isInside(_ url: URL, _ directory: String) -> Bool {
            (url.resolvingSymlinksInPath().path + "/").hasPrefix(directory + "/")
        }
    }
}
