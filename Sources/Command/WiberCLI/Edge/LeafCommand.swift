import ArgumentParser
import WiberAdminClient
import WiberJSON
import WiberManagementAPI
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
                let cluster = try await api.call(API.cluster.status).value
                var rows: [[String]] = []
                var links: [JSONObject] = []
                for node in cluster.nodes {
                    guard node.isUp else {
                        Terminal.printError(
                            "Warning: node \(node.id) is \(node.state), so it is not listed."
                        )
                        continue
                    }
                    let reply = try await api.call(API.cluster.nodeLeafz, node.id)
                    rows += try reply.value.leafs.map { [node.id] + $0.row }
                    for var link in JSONObject(reply.bytes)?.objects("leafs") ?? [] {
                        link.set("node", node.id)
                        links.append(link)
                    }
                }
                Listing(
                    columns: [.text, .text, .label, .text, .text, .number, .number, .number],
                    heading: [
                        "NODE", "REMOTE", "ROLE", "ACCOUNT", "ADDRESS", "SUBS", "RECEIVED", "SENT",
                    ],
                    whenEmpty: "No leaf node or hub is connected."
                ).print(rows, json: links, as: client.output)
            }
        }
    }
}

extension LeafPage.Link {
    fileprivate var row: [String] {
        let role = (isSpoke ? "hub" : "leaf") + (isStandby == true ? " (standby)" : "")
        return [name, role, account, "\(ip):\(port)"]
            + [subscriptions, inMsgs, outMsgs].map { Units.count($0) }
    }
}
