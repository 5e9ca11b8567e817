package import WiberBase
package import WiberConfig
import WiberConsumer
import WiberJSON
package import WiberJetStream
import WiberManagementAPI
import WiberNodeClient

/// The topics and the durable consumers that one account has now.
package struct AccountState {
    /// A topic that users have created.
    package struct Topic {
        /// Its settings, with durations in whole milliseconds.
        package var settings: TopicConfiguration
        /// The reason why its settings cannot be managed now, as a clause.
        package var obstacle: String?
        /// Its consumers, with every field that the API reports.
        package var consumers: [DeclaredConsumer]
        /// Its schedules by name, if it is a job queue.
        package var schedules: [String: ScheduleRequest] = [:]

        /// Creates a topic without an obstacle.
        package init(settings: TopicConfiguration, consumers: [DeclaredConsumer] = []) {
            (self.settings, self.consumers) = (settings, consumers)
        }
    }

    /// The account.
    package let name: AccountName
    /// The topics, sorted by name.
    package private(set) var topics: [Topic] = []
    /// The account's limit on the unacknowledged messages of a consumer.
    package let ackPendingMax: Int?

    /// Creates a state from its parts.
    package init(_ name: AccountName, topics: [Topic], ackPendingMax: Int? = nil) {
        (self.name, self.topics, self.ackPendingMax) = (name, topics, ackPendingMax)
    }

    /// Reads the account in which `client` acts, with the consumers of the topics that are `wanted`.
    ///
    /// - Throws: ``ClientError``, also if one of those topics does not answer.
    package init(
        from client: ManagementClient,
        consumersOf wanted: (ByteString) -> Bool
    ) async throws {
        let account = try await Self.account(at: client)
        name = account.text("name").flatMap { AccountName($0) } ?? .global
        ackPendingMax = account.object("limits")?.number("max_ack_pending").map {
            Int(clamping: $0)
        }
        let topicList = try await client.call(API.topics.list, retrying: .untilConfirmed)
        let list = try Self.object(#"{"all":\#(topicList.text)}"#)
        for report in list.elements("all").compactMap(JSONObject.init) {
            guard report["internal"] == nil, let settings = TopicConfiguration(report: report)
            else { continue }
            let obstacles = [
                ("lost", "it was lost in a recovery"), ("standby_of", "it is a standby"),
                ("restoring", "it is being restored"),
            ]
            var topic = Topic(settings: settings)
            topic.obstacle = obstacles.first { report[$0.0] != nil }?.1
            if report["inert_reason"] != nil, report["standby_of"] == nil {
                topic.obstacle =
                    report.text("inert") == "closed"
                    ? "its account is closed" : "it is not activated"
            }
            if topic.obstacle == nil, wanted(settings.name) {
                topic.consumers = try await Self.consumers(of: settings.name, client)
                if settings.isJobQueue {
                    topic.schedules = try await Self.schedules(of: settings.name, client)
                }
            }
            topics.append(topic)
        }
    }

    /// Returns the account in which a client acts.
    package static func name(at client: ManagementClient) async throws -> AccountName {
        try await account(at: client).text("name").flatMap { AccountName($0) } ?? .global
    }

    private static func account(at client: ManagementClient) async throws -> JSONObject {
        try object(await client.call(API.cluster.account).text)
    }

    private static func object(_ json: String) throws -> JSONObject {
        guard let object = JSONObject(Array(json.utf8)) else {
            throw ClientError.unexpected(json)
        }
        return object
    }

    private static func consumers(
        of topic: ByteString,
        _ client: ManagementClient
    ) async throws -> [DeclaredConsumer] {
        var all: [JSONObject] = []
        while true {
            let reply = try await client.call(
                API.consumers.list,
                topic.text,
                query: ["offset": "\(all.count)"],
                retrying: .whileBusy
            )
            let page = try object(reply.text)
            let found = page.elements("consumers").compactMap(JSONObject.init)
            all += found
            if found.isEmpty || all.count >= page.number("total") ?? 0 { break }
        }
        return all.compactMap { $0.object("config") }.compactMap(DeclaredConsumer.init(settings:))
    }

    private static func schedules(
        of queue: ByteString,
        _ client: ManagementClient
    ) async throws -> [String: ScheduleRequest] {
        var all: [String: ScheduleRequest] = [:]
        var position = ""
        do {
            while true {
                let reply = try await client.call(
                    API.schedules.list,
                    queue.text,
                    query: ["after": position],
                    retrying: .whileBusy
                )
                guard let page = try? SchedulePage.table.decode(reply.bytes) else {
                    throw ClientError.unexpected(reply.text)
                }
                for info in page.schedules { all[info.name] = info.settings }
                guard page.next > position else { return all }
                position = page.next
            }
        } catch ClientError.failed(.badArguments, _) where all.isEmpty {
            return [:]  // The creation of the queue was interrupted, and a plan completes it.
        }
    }

    /// Returns a consumer with all its defaults; `nil` if the topic would not accept it.
    func completed(
        _ consumer: DeclaredConsumer,
        in topic: TopicConfiguration,
        replacing current: DeclaredConsumer
    ) -> DeclaredConsumer? {
        let resolved = try? consumer.resolved(
            in: topic,
            ackPendingMax: ackPendingMax,
            replacing: current
        )
        return resolved.flatMap { JSONObject($0.json(stream: topic.name))?.object("config") }
            .flatMap(DeclaredConsumer.init(settings:))
    }

    /// The entries of a file that describes the account, without the topics that have an obstacle.
    package func entries(namingAccount: Bool) -> [Declaration.Entry] {
        topics.filter { $0.obstacle == nil }.map { topic in
            var entry = Declaration.Entry(
                topic.settings,
                account: namingAccount ? name : nil,
                replicas: topic.settings.replicas
            )
            entry.consumers = topic.consumers.map { shortened($0, in: topic.settings) }
            entry.schedules = topic.schedules
            return entry
        }
    }

    /// Returns a consumer without the fields that make no difference.
    func shortened(_ consumer: DeclaredConsumer, in topic: TopicConfiguration) -> DeclaredConsumer {
        guard var short = completed(consumer, in: topic, replacing: consumer) else {
            return consumer
        }
        let whole = short.fields
        for key in DeclaredConsumer.keys where short.fields[key] != nil {
            var shorter = short
            shorter.fields[key] = nil
            if completed(shorter, in: topic, replacing: consumer)?.fields == whole {
                short = shorter
            }
        }
        return short
    }
}

extension DeclaredConsumer {
    /// Reads the `config` of a consumer; `nil` unless it is durable, and a user has created it.
    fileprivate init?(settings: JSONObject) {
        guard let name = settings.text("durable_name"),
            !ByteString(name).starts(with: ConsumerConfiguration.copyPrefix)
        else { return nil }
        var fields: [String: [UInt8]] = [:]
        for key in Self.keys { fields[key] = settings[key] }
        var metadata = settings.object("metadata") ?? JSONObject()
        for key in metadata.names where key.hasPrefix("_nats.") { metadata[key] = nil }
        fields["metadata"] = metadata.names.isEmpty ? nil : metadata.bytes
        self.init(name: name, fields: fields)
    }
}
