import WiberAuth
import WiberBase
import WiberJSON
import WiberManagementAPI
import WiberMonitoring
import WiberNIO
import WiberShardContext

/// A request for `/jsz`, nats-server's page about the streams and consumers of one server.
struct JetStreamPage {
    /// The time after which no further account's streams are listed.
    private static let timeMax = Duration.seconds(5)
    /// The size of the page after which no further account's streams are listed, in bytes.
    private static let bytesMax = 32 << 20

    /// The account whose streams this task lists.
    @TaskLocal private static var account = AccountName.global

    /// Whether only the leader of the meta group should answer.
    let isOnlyForLeader: Bool
    /// Whether the consumers of MQTT's topics are listed, whose names follow from client IDs.
    var showsMQTTSessions = true
    /// The only account to list; empty for all.
    private let wanted: String
    private let offset: Int
    private let limit: Int
    private let showsAccounts: Bool
    private let showsStreams: Bool
    private let showsConsumers: Bool
    private let showsSettings: Bool
    private let showsGroups: Bool
    private let showsOnlyLedStreams: Bool

    /// Returns the way to the JetStream API that ``json(_:_:)`` needs.
    static func calls(to host: ShardHost) -> JetStreamCalls {
        JetStreamCalls { subject, payload in
            var command = AdminCommand.jetStream(subject: subject, payload: payload)
            if let permissions = Caller.current.user?.permissions, !permissions.isUnrestricted {
                command = .restricted(permissions, command)
            }
            return try await host.administer(command, in: account)
        }
    }

    /// Reads the query parameters, and ignores unknown ones.
    init(_ parameters: [(name: String, value: String)]) throws(APIFailure) {
        func text(_ name: String) -> String { parameters.first { $0.name == name }?.value ?? "" }
        func flag(_ name: String) throws(APIFailure) -> Bool {
            switch text(name).lowercased() {
            case "1", "t", "true": return true
            case "0", "f", "false", "": return false
            default:
                let text = "Error decoding boolean for '\(name)': use true or false."
                throw APIFailure(.badArguments, text)
            }
        }
        func number(_ name: String) throws(APIFailure) -> Int {
            guard let number = text(name).isEmpty ? 0 : Int(text(name)), number >= 0 else {
                throw APIFailure(
                    .badNumber,
                    "Error decoding int for '\(name)': use a whole number."
                )
            }
            return number
        }
        wanted = text("acc")
        offset = try number("offset")
        let rows = try number("limit")
        limit = rows == 0 ? 1_024 : min(rows, MonitoringQuery.rowsMax)
        showsSettings = try flag("config")
        showsGroups = try flag("raft")
        showsOnlyLedStreams = try flag("stream-leader-only")
        isOnlyForLeader = try flag("leader-only")
        showsConsumers = try flag("consumers")
        showsStreams = try flag("streams") || showsConsumers
        showsAccounts = try flag("accounts") || showsStreams || !wanted.isEmpty
    }

    /// Returns the page.
    func json(_ summary: JetStreamSummary, _ api: JetStreamCalls) async throws -> [UInt8] {
        let details = try await details(summary, api)
        var json = JSONWriter()
        json.object { json in
            summary.write(into: &json)
            if !details.isEmpty { json.array("account_details", details) { $0.rawValue($1) } }
        }
        return json.bytes
    }

    /// Returns the encoded elements of `account_details`.
    func details(_ summary: JetStreamSummary, _ api: JetStreamCalls) async throws -> [[UInt8]] {
        guard showsAccounts, summary.isEnabled else { return [] }
        let accounts =
            wanted.isEmpty
            ? Array(summary.accounts.dropFirst(offset).prefix(limit))
            : summary.accounts.filter { $0.account.description == wanted }
        let end = ContinuousClock.now + Self.timeMax
        var (details, size) = ([[UInt8]](), 0)
        for usage in accounts {
            var streams: [Stream] = []
            if showsStreams, !usage.topics.isEmpty {
                guard ContinuousClock.now < end, size < Self.bytesMax else {
                    throw APIFailure(
                        .unknown,
                        "The list is too long. Name one account, or lower `limit`."
                    )
                }
                streams = try await Self.$account.withValue(usage.account) {
                    try await self.streams(usage, api)
                }
            }
            var json = JSONWriter()
            json.object { json in
                usage.write(into: &json)
                guard !streams.isEmpty else { return }
                json.array("stream_detail", streams) { json, stream in
                    json.object { write(stream, into: &$0) }
                }
            }
            details.append(json.bytes)
            size += json.bytes.count
        }
        return details
    }

    private struct Stream {
        let name: ByteString
        let info: JSONObject
        /// `nil` if the leader did not answer.
        var consumers: [[UInt8]]? = []
    }

    private func streams(
        _ usage: JetStreamSummary.Usage,
        _ api: JetStreamCalls
    ) async throws -> [Stream] {
        let local = Dictionary(usage.topics.map { ($0.topic, $0) }) { $1 }
        var streams = try await api.streams().compactMap { info -> Stream? in
            guard let name = info.object("config")?.text("name").map({ ByteString($0) }),
                let topic = local[name], !showsOnlyLedStreams || usage.ledTopics.contains(name)
            else { return nil }
            let isHidden = !showsMQTTSessions && TopicKind(name: name) == .mqtt
            let needsConsumers = showsConsumers && topic.consumers > 0 && !isHidden
            return Stream(name: name, info: info, consumers: needsConsumers ? nil : [])
        }
        let asked = streams.indices.filter {
            streams[$0].consumers == nil && local[streams[$0].name]?.hasLeader == true
        }
        let slices = asked.map { JetStreamCalls.Slice(topic: streams[$0].name) }
        for (index, consumers) in zip(asked, try await api.consumers(in: slices, explains: false)) {
            streams[index].consumers = consumers
        }
        return streams
    }

    private func write(_ stream: Stream, into json: inout JSONWriter) {
        json.field("name", stream.name)
        if showsGroups { json.field("stream_raft_group", stream.name) }
        let names =
            ["created", "cluster", "state", "mirror", "sources"] + (showsSettings ? ["config"] : [])
        Self.copy(stream.info, into: &json, where: names.contains)
        guard let consumers = stream.consumers else {
            return json.field("wiber_consumers_unavailable", true)
        }
        guard !consumers.isEmpty else { return }
        if showsGroups {
            // A consumer's state is in the log of its stream.
            let consumerNames = consumers.compactMap { JSONObject($0)?.text("name") }
            json.array("consumer_raft_groups", consumerNames) { json, name in
                json.object { json in
                    json.field("name", name)
                    json.field("raft_group", stream.name)
                }
            }
        }
        json.array("consumer_detail", consumers) { json, consumer in
            guard !showsSettings, let info = JSONObject(consumer) else {
                return json.rawValue(consumer)
            }
            json.object { json in Self.copy(info, into: &json) { $0 != "config" } }
        }
    }

    private static func copy(
        _ object: JSONObject,
        into json: inout JSONWriter,
        where isWanted: (String) -> Bool
    ) {
        for (name, value) in object.fields where isWanted(name) {
            json.key(name)
            json.rawValue(value)
        }
    }
}
