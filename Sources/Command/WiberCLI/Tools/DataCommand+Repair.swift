import ArgumentParser
import Foundation
import WiberIndexFiles
import WiberLog
import WiberManagementAPI
import WiberTerminal

extension DataCommand {
    struct Repair: ParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "repair",
            abstract: "Repair a stopped node's data directory, without other replicas.",
            discussion: """
                Rewrites the damaged headers, footers and record copies that can be derived from \
                intact data, as the next start would. The overwritten bytes are kept in the \
                directory's quarantine.

                The command then lists the remaining damage. The node fetches some of it from \
                other replicas when it starts. If any damage remains, the command exits with \
                status 1.

                Examples:
                  wiber data repair wiber-data/n1
                  wiber data repair wiber-data/n1 --yes --json
                """
        )
        private struct Output: Document {
            let repaired: [String]
            let remaining: [DamageOutput]
        }

        @Argument(help: "A node's data directory, or the parent of several.") var directory: String
        @OptionGroup var confirmation: Confirmation
        @OptionGroup var outputOptions: OutputOptions

        private var output: OutputFormat { outputOptions.format }

        func run() throws {
            let paths = try DataDirectories.find(directory, output)
            try confirmation.ask(to: "rewrite damaged files in \(directory)", output: output)
            var repaired: [String] = []
            var remaining: [DamageOutput] = []
            for path in paths {
                let report = try DataDirectories.use(path, output) { disk in
                    var found = try LogRepair.run(disk)
                    try IndexCheck.repair(disk, into: &found)
                    return found
                }
                repaired += report.repaired.map { "\(path)/\($0)" }
                for found in report.remaining {
                    remaining.append(DamageOutput(found, in: path))
                    if output == .text {
                        Terminal.say("\(path)/\(found.damage): \(found.remedy.text)")
                    }
                }
            }
            switch output {
            case .text:
                for what in repaired { Terminal.say("Repaired: \(what)") }
                Terminal.say(
                    "Repaired \(Units.count(repaired.count, "problem")),"
                        + " \(remaining.count) remaining."
                )
            case .json: Terminal.printJSON(Output(repaired: repaired, remaining: remaining))
            }
            if !remaining.isEmpty { throw ExitCode(1) }
        }
    }
}
