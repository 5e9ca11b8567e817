import ArgumentParser
import WiberBase
import WiberConsumer
import WiberJetStream
import WiberNodeClient
import WiberOperations
import WiberTerminal

extension ConsumerCommand {
    struct Keys: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "keys",
            abstract: "Show the keys with the largest backlogs, and what holds them back.",
            discussion: """
                The table has the ten keys with the most waiting messages. OLDEST is the age of a \
                key's oldest waiting message. HELD BY names the limit that keeps a key from its \
                next turn. A key without one waits only for its turn, or for a worker.

                Examples:
                  wiber consumer keys jobs workers
                  wiber consumer keys jobs workers --json
                """
        )
        @OptionGroup var names: ConsumerNames
        @OptionGroup var client: ClientOptions

        func run() async throws {
            try await client.withConsumers { server in
                let (topic, consumer) = (names.topic, names.consumer)
                let settings = try await server.info(topic: topic, consumer: consumer)
                guard settings.info.configuration.keySource != nil else {
                    throw ClientError.failed(
                        .badState,
                        "The \(names) has no key. Create a consumer with `wiber consumer add --key`."
                    )
                }
                let report = try await server.keys(topic: topic, consumer: consumer)
                switch client.output {
                case .json:
                    Terminal.say(String(decoding: KeyReport.table.encode(report), as: UTF8.self))
                case .text:
                    print(report)
                    printOverrides(in: report)
                    if settings.pausedUntil != nil { Terminal.say("The consumer is paused.") }
                }
            }
        }

        private func print(_ report: KeyReport) {
            if report.count > 0 {
                let heading = ["KEY", "WAITING", "IN FLIGHT", "OLDEST", "HELD BY"]
                Table(
                    columns: [.text, .number, .number, .number, .label],
                    rows: [heading] + report.largest.map(Self.row)
                ).print()
                let held = [
                    (report.heldByInFlight, "--key-in-flight"), (report.heldByRate, "--key-rate"),
                ].filter { $0.0 > 0 }.map { " \($1) holds back \(Units.count($0, "key"))." }
                let count =
                    Units.count(report.count, "key") + (report.count == 1 ? " has" : " have")
                let cut =
                    report.count > report.largest.count ? " These are the largest backlogs." : ""
                Terminal.say("\(count) messages to deliver.\(cut)\(held.joined())")
            } else if report.unread == 0 {
                Terminal.say("No message of the \(names) waits for delivery.")
            }
            if let oldest = report.oldest {
                Terminal.say(
                    "The oldest waiting message has sequence \(oldest.oldestSequence) and key \(Self.name(oldest)),"
                        + " and is \(Self.age(oldest)) old."
                )
            }
            if report.includesDeleted {
                Terminal.say("The backlogs still include some messages that have been deleted.")
            }
            guard report.unread > 0 else { return }
            let reason =
                report.isFull
                ? "the consumer has no space for further keys" : "their keys are still being read"
            Terminal.say(
                "This omits \(Units.count(report.unread, "newer message")), because \(reason)."
            )
        }

        private func printOverrides(in report: KeyReport) {
            guard !report.overrides.isEmpty else { return }
            let rows = report.overrides.map { key -> [String] in
                let limits = [key.ownRate, key.ownInFlight].map { $0.isEmpty ? "-" : $0 }
                return [Self.name(key), key.limit == .paused ? "yes" : "no"] + limits
            }
            Terminal.say("")
            Table(
                columns: [.text, .label, .label, .label],
                rows: [["KEY", "PAUSED", "OWN RATE", "OWN IN FLIGHT"]] + rows
            ).print()
            guard report.overrideCount > rows.count else { return }
            Terminal.say("Listed \(rows.count) of \(Units.count(report.overrideCount)) such keys.")
        }

        private static func row(_ backlog: KeyBacklog) -> [String] {
            let limit =
                switch backlog.limit {
                case .none: "-"
                case .inFlight: "--key-in-flight"
                case .keyRate: "--key-rate"
                case .ackPending: "--max-ack-pending"
                case .rate: "--rate"
                case .paused: "pause"
                }
            return [
                name(backlog), Units.count(backlog.waiting), Units.count(backlog.inFlight),
                backlog.oldestSequence == 0 ? "-" : age(backlog), limit,
            ]
        }

        private static func name(_ backlog: KeyBacklog) -> String {
            backlog.key.isEmpty ? "(no key)" : Terminal.safe(backlog.key)
        }

        private static func age(_ backlog: KeyBacklog) -> String {
            ActivityText.time(backlog.oldestAgeSeconds * 1_000)
        }
    }
}
