import ArgumentParser
import Foundation
import WiberAdminClient
import WiberManagementAPI
import WiberTerminal

extension AccountCommand {
    struct Info: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "info",
            abstract: "Show an account's usage, limits, exports and imports.",
            discussion: """
                Examples:
                  wiber account info
                  wiber account info --account billing --json
                """
        )

        @OptionGroup var client: ClientOptions

        func run() async throws {
            try await client.guarded {
                let line = try ManagementClient(servers: client.serverWithAccount)
                let reply = try await line.call(API.cluster.account)
                guard client.output == .text else { return Terminal.say(reply.text) }
                DetailSection.print(try reply.value.sections)
            }
        }
    }
}

extension AccountDetail {
    fileprivate var sections: [[String]] {
        let missing =
            unreachable.isEmpty ? "" : " (without \(unreachable.joined(separator: ", ")))"
        let usage: [DetailSection.Row] = [
            ("Connections", Units.count(UInt64(clamping: connections)) + missing),
            ("Topics", Units.count(topics)),
            ("Messages", Units.count(messages)), ("Size", Units.bytes(bytes)),
        ]
        let used = (storage ?? []).map { use -> DetailSection.Row in
            let scope =
                use.replicas.map { "in topics with \(Units.count($0, "replica"))" }
                ?? "counting every replica"
            return ("Use of \(use.setting)", "\(use.share), \(scope) (\(use.percent)% full)")
        }
        let exported = exports.map { share -> DetailSection.Row in
            let importers = share.accounts?.joined(separator: ", ") ?? "all accounts"
            return (share.type, "\(share.subject) to \(importers)")
        }
        let imported = imports.map { share -> DetailSection.Row in
            let source =
                "\(share.subject) from \(share.account) as \(share.localSubject)"
            return (share.type, source + (share.invalid ? " (INVALID)" : ""))
        }
        var parts = [
            ("Account " + Terminal.safe(name), usage + used), ("Limits", Self.rows(limits)),
        ]
        parts += tiers.map {
            (
                "Limits of topics with \(Units.count($0.replicas, "replica"))",
                Self.rows($0.limits)
            )
        }
        parts += [("Exports", exported), ("Imports", imported)]
        return parts.map { DetailSection.lines($0, $1.isEmpty ? [("none", "")] : $1) }
    }

    private static func rows(_ limits: [String: UInt64]) -> [DetailSection.Row] {
        limits.sorted { $0.key < $1.key }.map { name, value in
            let isSize = name.contains("bytes") || name == "max_payload"
            return (name, isSize ? Units.bytes(value) : Units.count(value))
        }
    }
}
