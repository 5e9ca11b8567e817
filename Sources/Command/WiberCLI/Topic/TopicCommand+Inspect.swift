import ArgumentParser
import WiberAdminClient
import WiberTerminal

extension TopicCommand {
    struct List: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "ls",
            abstract: "List the topics.",
            discussion: """
                The status COPY STOPPED marks a topic whose mirror or source reports an error, \
                which `wiber topic info` shows. ARCHIVE FAILING and ARCHIVE BEHIND mark a tiered \
                topic whose uploads fail, or are more than five minutes late.

                Examples:
                  wiber topic ls
                  wiber topic ls --json
                """,
            aliases: ["list", "report"]
        )
        @OptionGroup var client: ClientOptions

        func run() async throws { try await client.listTopics() }
    }

    struct Info: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "info",
            abstract: "Show a topic's configuration, state and replicas.",
            discussion: """
                Examples:
                  wiber topic info orders
                  wiber topic info orders --json
                """,
            aliases: ["state"]
        )
        @Argument(help: "The topic.") var topic: ProtocolToken
        @OptionGroup var client: ClientOptions

        func run() async throws { try await client.describe(topic) }
    }

    struct View: ParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "view",
            abstract: "Read stored messages. Same as `wiber history`.",
            discussion: History.discussion
        )
        @OptionGroup var options: HistoryOptions

        func run() throws { try options.run() }
    }
}

extension ClientOptions {
    /// Prints the list of all topics.
    func listTopics() async throws {
        try await guarded {
            let node = try TopicClient(servers: serverWithAccount)
            let reply =
                node.management.servers.account == nil
                ? try node.topicsJSON() : try await node.management.read("/api/topics")
            guard output == .text else { return Terminal.say(reply) }
            TopicTable.print(
                try [TopicReport](json: reply),
                isClustered: node.management.info.isClustered
            )
            // The list is still useful if only the client port is reachable.
            guard let cluster = try? await node.management.read("/api/cluster"),
                try ClusterReport(json: cluster).metaLeader == nil
            else { return }
            Terminal.printError(
                "Warning: this list may be out of date, because the cluster has no quorum. Run `wiber doctor`."
            )
        }
    }

    /// Prints the summary of one topic.
    func describe(_ topic: ProtocolToken) async throws {
        try await guarded {
            let node = try TopicClient(servers: serverWithAccount)
            let reply: String
            if node.management.servers.account != nil {
                reply = try await node.management.read("/api/topics/\(topic.inPath)")
            } else if let found = try node.findTopic(topic.text) {
                reply = try node.topicJSON(found.name)
            } else {
                throw ClientError.noTopic(topic)
            }
            switch output {
            case .json: Terminal.say(reply)
            case .text:
                DetailSection.print(
                    try TopicDetails(json: reply, isClustered: node.management.info.isClustered)
                        .sections
                )
            }
        }
    }
}
