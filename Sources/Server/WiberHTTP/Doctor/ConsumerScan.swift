import WiberBase
import WiberJSON
import WiberJetStream
import WiberShardContext

/// The consumers that need attention, as the leaders of all topics report them.
struct ConsumerScan: Sendable {
    /// A consumer that has copied dead letters.
    struct DeadLetterSource: Sendable {
        let topic: TopicName
        let consumer: String
    }

    /// The time after which a scan asks for no more topics.
    private static let timeMax = Duration.seconds(20)
    /// The number of consumers whose descriptions are in memory at once, unless one topic has more.
    private static let batchSize = 1_024

    /// The findings about the consumers of each topic.
    private(set) var findings: [TopicName: [Finding]] = [:]
    /// The consumers of each topic that have lost messages.
    private(set) var losses: [TopicName: [LossFindings]] = [:]
    /// The state of each account's standby, or `nil` if its supervisor did not answer.
    var standbys: [AccountName: StandbyStatus?] = [:]
    /// The jobs and the schedules of the queues.
    var jobs = QueueScan()
    /// The consumers that have used each dead-letter topic.
    private(set) var deadLetterSources: [TopicName: [DeadLetterSource]] = [:]
    /// The consumer of the oldest letter in each topic that several consumers share.
    private(set) var oldestLetters: [TopicName: DeadLetterSource] = [:]
    /// The accounts with consumers that the scan leaves out, because other nodes lead them.
    var partialAccounts: Set<AccountName> = []
    /// The accounts that have MQTT sessions.
    var mqttAccounts: Set<AccountName> = []
    /// The topics with a durable consumer that acknowledges, and lacks dead letters or a delivery limit.
    private(set) var withoutDeadLetters: Set<TopicName> = []
    /// The topics whose leaders did not answer, or were not asked in time.
    private(set) var unchecked: Set<TopicName> = []

    /// Asks the leaders of `topics`, which have these numbers of consumers.
    static func run(
        _ topics: [(name: TopicName, consumers: Int)],
        send: @escaping @Sendable (AccountName, String, [UInt8]) async throws -> AdminOutcome
    ) async -> Self {
        var scan = Self()
        let end = ContinuousClock.now + timeMax
        var rest = topics.sorted { $0.name < $1.name }[...]
        while let account = rest.first?.name.account {
            var (batch, size) = ([TopicName](), 0)
            while size < batchSize, rest.first?.name.account == account, let next = rest.popFirst()
            {
                batch.append(next.name)
                size += next.consumers
            }
            let api = JetStreamCalls(timeMax: end - .now) { try await send(account, $0, $1) }
            let pages = try? await api.consumers(
                in: batch.map { .init(topic: $0.name) },
                explains: true
            )
            for (index, topic) in batch.enumerated() { scan.add(pages?[index], of: topic) }
        }
        for (topic, sources) in scan.deadLetterSources where sources.count > 1 && .now < end {
            let api = JetStreamCalls { try await send(topic.account, $0, $1) }
            let query = Array(#"{"seq":1,"next_by_subj":">"}"#.utf8)
            let reply = try? await api.call(Endpoint.messageGet.path(topic.name), query)
            let encoded: String = reply?.object("message")?.text("hdrs") ?? ""
            scan.addOldestLetter(in: topic, headers: Base64.decode(Array(encoded.utf8)) ?? [])
        }
        return scan
    }

    /// Finds a consumer that has letters left, which its counters do not show after a redrive.
    mutating func addOldestLetter(in topic: TopicName, headers: [UInt8]) {
        let names: [[UInt8]?] = [Header.deadTopic, .deadConsumer].map { header in
            headers.withUnsafeBytes { NATSHeaders.bytes(of: header, in: $0) }
        }
        oldestLetters[topic] = deadLetterSources[topic]?.first {
            names == [Array($0.topic.name.utf8), Array($0.consumer.utf8)]
        }
    }

    /// Adds the encoded consumers of a topic; `nil` if they could not be read.
    mutating func add(_ consumers: [[UInt8]]?, of topic: TopicName) {
        if consumers == nil { unchecked.insert(topic) }
        for info in (consumers ?? []).lazy.compactMap(JSONObject.init) {
            if let finding = ConsumerFindings.finding(about: info, of: topic) {
                findings[topic, default: []].append(finding)
            }
            if let finding = ConsumerFindings.missingKeys(in: info, of: topic) {
                findings[topic, default: []].append(finding)
            }
            if let finding = ConsumerFindings.fullRetryTable(in: info, of: topic) {
                findings[topic, default: []].append(finding)
            }
            if let loss = LossFindings(info) { losses[topic, default: []].append(loss) }
            if let config = info.object("config"), config.text("durable_name") != nil,
                config.text("ack_policy") == "explicit",
                config.object("metadata")?.text("wiber.dlq") == nil
                    || config.number("max_deliver") ?? 0 == 0
            {
                withoutDeadLetters.insert(topic)
            }
            guard info.object("wiber_dead_letters")?.number("copied") ?? 0 > 0,
                let target = info.object("config")?.object("metadata")?.text("wiber.dlq")
            else { continue }
            let source = DeadLetterSource(topic: topic, consumer: info.text("name") ?? "")
            deadLetterSources[TopicName(target, in: topic.account), default: []].append(source)
        }
    }
}
