import ArgumentParser
import Foundation
import WiberAdminClient
import WiberBase
import WiberManagementAPI

extension TopicCommand {
    struct Purge: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "purge",
            abstract: "Delete a topic's messages, but keep the topic.",
            discussion: """
                Without --before, --keep or --subject, all messages are deleted. This cannot be \
                undone. New messages continue from the last sequence.

                Examples:
                  wiber topic purge orders
                  wiber topic purge orders --before 1000
                  wiber topic purge orders --keep 100
                  wiber topic purge orders --subject 'orders.eu.*' --yes
                """
        )
        @Argument(help: "The topic.") var topic: ProtocolToken
        @Option(help: "Delete only the messages before this sequence.") var before: UInt64?
        @Option(help: "Keep this many of the newest messages.") var keep: UInt64?
        @Option(
            help: "Delete only messages that match this subject. --keep then applies per subject."
        )
        var subject: String?
        @OptionGroup var confirmation: Confirmation
        @OptionGroup var client: ClientOptions

        func validate() throws {
            guard before == nil || keep == nil else {
                throw ValidationError("Pass --before or --keep, not both.")
            }
        }

        func run() async throws {
            try confirmation.require(to: "permanently delete \(which)", output: client.output)
            let body = TopicPurge(before: before, keep: keep, subject: subject)
            try await client.manage { api in
                try await api.call(API.topics.purge, topic.text, body: body)
                let report = try? await api.call(API.topics.info, topic.text).value
                return "Deleted \(which)." + (report.map(remainder) ?? "")
            }
        }

        /// Says what remains after the purge of a job queue or of a part of a topic.
        private func remainder(in report: TopicReport) -> String {
            let ids = " Their IDs still count as duplicates until the deduplication window ends."
            guard report.queue != nil else { return report.partOf == nil ? "" : ids }
            return ids
                + " A unique ID is free again. Blocked, delayed and dead jobs remain: use `\(shell: "wiber queue purge \(topic)")`."
        }

        /// A phrase that describes the messages to delete.
        private var which: String {
            let all = "all messages in \(topic)" + (subject.map { " that match '\($0)'" } ?? "")
            if let before { return "\(all) before sequence \(before)" }
            guard let keep else { return all }
            return "\(all) except the newest \(keep)" + (subject == nil ? "" : " per subject")
        }
    }

    struct Remove: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "rmm",
            abstract: "Delete one message.",
            discussion: """
                This cannot be undone. The other messages keep their sequences.

                The message's bytes stay on disk until its segment is compacted, which may never \
                happen. With --erase, every replica also erases the bytes from its disk. The \
                command returns once the erasure is committed, and the nodes usually finish within \
                seconds. The erasure is complete when the metric wiber_erasures_pending is 0 on \
                every node, and for a tiered topic also wiber_archive_deletions_pending. \
                --erase also works for a message that was deleted earlier. It cannot \
                reach backups, or old blocks that a file system or an SSD has kept.

                Examples:
                  wiber topic rmm orders 17
                  wiber topic rmm orders 17 --erase --yes
                """,
            aliases: ["remove"]
        )
        @Argument(help: "The topic.") var topic: ProtocolToken
        @Argument(help: "The message's sequence.") var sequence: UInt64
        @Flag(help: "Also erase the message's bytes from the disk of every replica.") var erase =
            false
        @OptionGroup var confirmation: Confirmation
        @OptionGroup var client: ClientOptions

        func run() async throws {
            let message = "message \(sequence) from \(topic)"
            try confirmation.require(to: "permanently delete \(message)", output: client.output)
            let query = ["erase": erase ? "true" : nil]
            try await client.manage { api in
                let result = try await api.call(
                    API.messages.delete,
                    topic.text,
                    "\(sequence)",
                    query: query
                ).value
                return "Deleted \(message)."
                    + (erase ? " Every replica erases it in the background." : "")
                    + (result.warning.map { "\n\($0)" } ?? "")
            }
        }
    }
}
