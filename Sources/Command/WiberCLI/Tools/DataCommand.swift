import ArgumentParser
import Foundation
import WiberConfig
import WiberIndexFiles
import WiberLog
import WiberManagementAPI
import WiberTerminal

/// The command `wiber data`.
struct DataCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "data",
        abstract: "Check, repair, export or recover a stopped node's data directory.",
        subcommands: [Check.self, Repair.self, Export.self, Recover.self]
    )

    struct Check: ParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "check",
            abstract: "Verify every checksum in a stopped node's data directory.",
            discussion: """
                The command changes nothing. If it finds damage, it lists each problem and exits \
                with status 1. Each line says whether the next start repairs the problem, needs \
                other replicas for it, or fails. The directory of a running node cannot be \
                checked.

                Examples:
                  wiber data check wiber-data/n1
                  wiber data check wiber-data --json
                """
        )
        private struct Output: Document {
            let directories, files, entries: Int
            let damaged: [DamageOutput]
            let notes: [String]
        }

        @Argument(help: "A node's data directory, or the parent of several.") var directory: String
        @OptionGroup var outputOptions: OutputOptions

        private var output: OutputFormat { outputOptions.format }

        func run() throws {
            var damage: [DamageOutput] = []
            var notes: [String] = []
            var entries = 0
            var files = 0
            let paths = try DataDirectories.find(directory, output)
            for path in paths {
                let report = try DataDirectories.use(path, output) { disk in
                    var found = try LogCheck.run(disk)
                    try IndexCheck.run(disk, into: &found)
                    return found
                }
                entries += report.entries
                files += report.files
                notes += report.notes.map { "\(path): \($0)" }
                for found in report.findings {
                    damage.append(DamageOutput(found, in: path))
                    if output == .text {
                        Terminal.say("\(path)/\(found.damage): \(found.remedy.text)")
                    }
                }
            }
            switch output {
            case .text:
                for note in notes { Terminal.say("\(note) (harmless: the next start fixes it)") }
                let what = Plural.of(paths.count, "directory", "directories")
                Terminal.say(
                    damage.isEmpty
                        ? "Checked \(what), \(Units.count(files, "file")) and"
                            + " \(Plural.of(entries, "entry", "entries")): no damage."
                        : "Found damage in \(Units.count(damage.count, "place"))."
                )
            case .json:
                Terminal.printJSON(
                    Output(
                        directories: paths.count,
                        files: files,
                        entries: entries,
                        damaged: damage,
                        notes: notes
                    )
                )
            }
            if !damage.isEmpty { throw ExitCode(1) }
        }
    }
}
