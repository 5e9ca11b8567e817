import ArgumentParser
import Foundation
import WiberAdminClient
import WiberBase
import WiberConfig
import WiberConsumer
import WiberJSON
import WiberJetStream
import WiberManagementAPI
import WiberNodeClient
import WiberTerminal

/// The command `wiber export`.
struct ExportCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "export",
        abstract: "Print topics, buckets, queues and consumers as a file for `wiber apply`.",
        discussion: """
            The file has the settings that differ from their defaults, and no messages or users. To save \
            those, use `wiber backup`. If the file cannot express something, the command says so \
            and exits with status 1.

            Examples:
              wiber export > wiber.yaml
              wiber export --all-accounts > wiber.yaml
            """
    )

    @Flag(help: "Export every account. This needs a user who oversees the cluster.")
    var allAccounts = false
    @OptionGroup var client: ClientOptions

    private struct Report: Document {
        let file: String
        let omissions: [String]
    }

    func run() async throws {
        try await client.guarded {
            var (entries, omissions) = ([Declaration.Entry](), [String]())
            for server in try await servers() {
                let state = try await AccountState(from: server) { _ in true }
                let own = state.entries(namingAccount: allAccounts || !state.name.isGlobal)
                entries += own
                omissions += Self.omissions(of: own, in: state)
                try await Self.warnOfKeys(in: own, at: server)
            }
            let file = Declaration(entries).yaml
            if client.output == .json {
                Terminal.printJSON(Report(file: file + "\n", omissions: omissions))
            } else {
                Terminal.say(file)
                for text in omissions { Terminal.printError("wiber: " + Terminal.safe(text)) }
            }
            let own = try ManagementClient(servers: client.serverWithAccount)
            let users = try await UserBackup(own, ofAllAccounts: allAccounts)
            if users.count > 0 {
                Terminal.printError(
                    "The file lacks \(Units.count(users.count, "stored user")). An admin can save users"
                        + " with `wiber backup --all`."
                )
            }
            if !omissions.isEmpty { throw ExitCode(1) }
        }
    }

    private func servers() async throws -> [ManagementClient] {
        let own = try ManagementClient(servers: client.serverWithAccount)
        guard allAccounts else { return [own] }
        let topics = try await own.call(
            API.topics.list,
            query: ["account": "*"],
            retrying: .untilConfirmed
        ).value
        return Set(topics.map(\.qualifiedName.account)).sorted().map(own.acting)
    }

    /// Names the consumers with paused or limited keys, which are state and not settings.
    private static func warnOfKeys(
        in entries: [Declaration.Entry],
        at server: ManagementClient
    ) async throws {
        for entry in entries {
            for consumer in entry.consumers {
                let metadata = consumer.fields["metadata"].flatMap { JSONObject($0) }
                guard metadata?[KeySource.metadataKey.text] != nil else { continue }
                let keys = try await server.call(
                    API.consumers.keys,
                    entry.topic.name.text,
                    consumer.name,
                    retrying: .whileBusy
                )
                guard let report = try? KeyReport.table.decode(keys.bytes) else {
                    throw ClientError.unexpected(keys.text)
                }
                guard report.overrideCount > 0 else { continue }
                let name = Terminal.safe("\(entry.topic.qualifiedName)/\(consumer.name)")
                Terminal.printError(
                    "The file lacks the pauses and limits of single keys of \(name). Save them"
                        + " with `wiber backup`."
                )
            }
        }
    }

    /// Names the links to dead-letter queues that the cluster has kept, but would not accept again.
    private static func brokenLinks(in entries: [Declaration.Entry]) -> [String] {
        let queues = Dictionary(entries.map { ($0.topic.name, $0.topic) }) { $1 }
        return entries.map(\.topic).compactMap { topic -> String? in
            guard let name = topic.stream.queue?.deadQueue else { return nil }
            let start = "The file cannot create queue \(topic.qualifiedName), because"
            guard let target = queues[name] else {
                return "\(start) it lacks the dead-letter queue \(name)."
            }
            if let text = target.currentRefusal(ofJobsFrom: topic) {
                return "\(start) queue \(name) cannot take its dead jobs. \(text)"
            }
            guard target.stream.queue?.deadSources?.contains(topic.name) == false else {
                return nil
            }
            return "\(start) the dead_sources of queue \(name) no longer include it."
        }
    }

    /// Finds all that a file lacks, by reading each entry back and comparing it with the cluster.
    private static func omissions(
        of entries: [Declaration.Entry],
        in state: AccountState
    ) -> [String] {
        var texts = state.topics.compactMap { topic -> String? in
            let name = topic.settings.qualifiedName
            if let obstacle = topic.obstacle {
                return "The file lacks \(name), because \(obstacle)."
            }
            return topic.settings.stream.isSealed
                ? "The file cannot say that \(name) is sealed." : nil
        }
        var readable: [Declaration.Entry] = []
        for entry in entries {
            do {
                readable += try Declaration(Data(Declaration([entry]).yaml.utf8), path: "").entries
            } catch {
                texts.append(
                    "The entry of \(entry.topic.qualifiedName) cannot be applied. \(error)"
                )
            }
        }
        return texts + brokenLinks(in: entries)
            + Plan(readable, state).steps.filter { $0.action != .delete }.map {
                "The file cannot express \($0.target) exactly: \($0.details.joined(separator: "; "))"
            }
    }
}
