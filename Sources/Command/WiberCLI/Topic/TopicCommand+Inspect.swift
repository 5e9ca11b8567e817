import ArgumentParser
import WiberAdminClient
import WiberBase
import WiberJSON
import WiberManagementAPI
import WiberNodeClient
import WiberTerminal

extension TopicCommand {
    struct List: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "ls",
            abstract: "List the topics.",
            discussion: """
                The status COPY STOPPED marks a topic whose mirror or source reports an error, \
                which `wiber topic info` shows. ARCHIVE FAILING and ARCHIVE BEHIND mark a tiered \
                topic whose uploads fail, or are more than five minutes late. Internal topics are \
                hidden, unless they have a problem.

                Examples:
                  wiber topic ls
                  wiber topic ls --kind kv
                  wiber topic ls --json
                """,
            aliases: ["list", "report"]
        )
        @OptionGroup var filter: KindFilter<TopicKind>
        @OptionGroup var client: ClientOptions

        func run() async throws {
            try await client.listTopics(of: filter.kind, hidesInternal: filter.hidesInternal)
        }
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
    /// Prints the list of topics.
    func listTopics(of kind: TopicKind?, hidesInternal: Bool) async throws {
        try await guarded {
            let node = try TopicClient(servers: serverWithAccount)
            let all =
                node.management.servers.account == nil
                ? try node.topicsJSON() : try await node.management.call(API.topics.list).text
            let reply = try kind.map { try Self.topics(of: $0, in: all) } ?? all
            guard output == .text else { return Terminal.say(reply) }
            if let kind, reply == "[]" {
                return Terminal.say("There are no topics of the kind \(kind.rawValue).")
            }
            TopicTable.print(
                try [TopicReport](json: reply),
                isClustered: node.management.info.isClustered,
                hidesInternal: hidesInternal
            )
            // The list is still useful if only the client port is reachable.
            guard let cluster = try? await node.management.call(API.cluster.status),
                try cluster.value.metaLeader == nil
            else { return }
            Terminal.printError(
                "Warning: this list may be out of date, because the cluster has no quorum. Run `wiber doctor`."
            )
        }
    }

    private static func topics(of kind: TopicKind, in json: String) throws -> String {
        let matches = try [JSONObject](json: json).filter { $0.text("kind") == kind.rawValue }
        return String(decoding: matches.json, as: UTF8.self)
    }

    /// Prints the summary of one topic.
    func describe(_ topic: ProtocolToken) async throws {
        try await guarded {
            let node = try TopicClient(servers: serverWithAccount)
            let reply: String
            if node.management.servers.account != nil {
                reply = try await node.management.call(API.topics.info, topic.text).text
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
