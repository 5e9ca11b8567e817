import ArgumentParser
import WiberAdminClient
import WiberBackup
import WiberBase

/// The command `wiber archive`.
struct ArchiveCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "archive",
        abstract: "List and verify the contents of an archive.",
        discussion: """
            Reads every object that is in use in the archive directory (`archive:` in the \
            configuration). The nodes may be running, and nothing is changed. If an object is \
            damaged, the command lists it and exits with status 1. Restore such objects from a \
            copy of the directory.

            Examples:
              wiber archive /mnt/share/wiber
            """
    )
    @Argument(help: "The archive directory.") var directory: String
    @OptionGroup var outputOptions: OutputOptions

    private var output: OutputFormat { outputOptions.format }

    func run() throws {
        var topics: [ArchiveCheck.Topic] = []
        do {
            try ArchiveCheck(directory).run { topic in
                topics.append(topic)
                if output == .text { Terminal.say(Self.text(topic)) }
            }
        } catch let error as ClientError {
            throw output.failure("\(error)")
        }
        let damage = topics.reduce(0) { $0 + $1.damage.count }
        switch output {
        case .text:
            let all =
                topics.isEmpty
                ? "Nothing is archived in \(directory)."
                : "Checked \(Units.count(topics.count, "topic")): no damage."
            Terminal.say(damage == 0 ? all : "Found damage in \(Units.count(damage, "place")).")
        case .json:
            Terminal.printJSON(["topics": topics.map(Self.fields), "damaged": damage])
        }
        if damage > 0 { throw ExitCode(1) }
    }

    private static func text(_ topic: ArchiveCheck.Topic) -> String {
        var text =
            "\(topic.name): \(Units.count(topic.totals.messages, "message")),"
            + " \(Units.bytes(topic.totals.bytes)) in \(Units.count(topic.objects, "object"))"
        if let first = topic.first, let last = topic.last {
            text += ", sequences \(first) to \(last)"
        }
        if topic.superseded > 0 {
            text += ", \(Units.count(topic.superseded, "superseded object"))"
        }
        return ([text] + topic.damage).joined(separator: "\n")
    }

    private static func fields(_ topic: ArchiveCheck.Topic) -> [String: Any] {
        [
            "topic": topic.name, "folder": topic.folder, "objects": topic.objects,
            "superseded": topic.superseded, "messages": topic.totals.messages,
            "bytes": topic.totals.bytes, "first": topic.first?.rawValue ?? 0,
            "last": topic.last?.rawValue ?? 0, "damage": topic.damage,
        ]
    }
}
