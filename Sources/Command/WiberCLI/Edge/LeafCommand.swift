import ArgumentParser
import Foundation
import WiberAdminClient
import WiberTerminal

/// The command `wiber leaf`.
struct LeafCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "leaf",
        abstract: "List the connections to leaf nodes and hubs.",
        discussion: """
            Examples:
              wiber leaf ls
            """,
        subcommands: [List.self]
    )

    struct List: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "ls",
            abstract: "List the connections of every node to leaf nodes and hubs.",
            discussion: """
                ROLE is that of the remote server. This needs a user who oversees the cluster. The \
                JSON has the rows of /leafz, each with its `node`.

                Examples:
                  wiber leaf ls
                  wiber leaf ls --json
                """,
            aliases: ["list"]
        )

        @OptionGroup var client: ClientOptions

        func run() async throws {
            try await client.guarded {
                let api = try ManagementClient(servers: client.serverWithAccount)
                let cluster = try ClusterReport(json: await api.read("/api/cluster"))
                var links: [[String: Any]] = []
                for node in cluster.nodes {
                    guard node.isUp else {
                        Terminal.printError(
                            "Warning: node \(node.id) is \(node.state), so it is not listed."
                        )
                        continue
                    }
                    let reply = try await api.read("/api/nodes/\(node.id.inURL)/leafz")
                    let page = try? JSONSerialization.jsonObject(with: Data(reply.utf8))
                    guard let rows = (page as? [String: Any])?["leafs"] as? [[String: Any]] else {
                        throw ClientError.unexpected(reply)
                    }
                    links += rows.map { $0.merging(["node": node.id]) { $1 } }
                }
                Listing(
                    columns: [.text, .text, .label, .text, .text, .number, .number, .number],
                    heading: [
                        "NODE", "REMOTE", "ROLE", "ACCOUNT", "ADDRESS", "SUBS", "RECEIVED", "SENT",
                    ],
                    whenEmpty: "No leaf node or hub is connected."
                ).print(
                    try [Link](json: encodeJSON(links)).map(\.row),
                    json: links,
                    as: client.output
                )
            }
        }
    }

    private struct Link: JSONReply {
        let node, name, account, ip: String
        let isSpoke: Bool
        let isStandby: Bool?
        let port, subscriptions, inMsgs, outMsgs: UInt64

        var row: [String] {
            let role = (isSpoke ? "hub" : "leaf") + (isStandby == true ? " (standby)" : "")
            return [node, name, role, account, "\(ip):\(port)"]
                + [subscriptions, inMsgs, outMsgs].map { Units.count($0) }
        }
    }
}
