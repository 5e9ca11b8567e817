package import WiberBase
import WiberConsumer
package import WiberJSON
import WiberSettings

/// The settings of a job queue, and the JetStream requests that create or change it
/// (docs/design/jobs.md#queue-structure).
///
/// Each request can be repeated, so sending both again completes a queue whose creation was
/// interrupted.
package struct QueuePlan: Sendable {
    /// A name or a value that is not valid.
    package typealias Invalid = ConsumerChanges.Invalid

    /// Texts by the names in ``QueueSetting/all``.
    package typealias Texts = [String: String]

    /// A request, which must succeed before the next one is sent.
    package struct Request: Sendable {
        /// The kind of request.
        package let endpoint: Endpoint
        /// The tokens after `$JS.API.`.
        package let subject: String
        /// The request's JSON.
        package let payload: [UInt8]

        /// The subject with its root.
        package var fullSubject: [UInt8] { Array(Endpoint.apiRoot.utf8) + subject.utf8 }
    }

    /// The consumer's ack wait for `ack_wait: 0s`, in nanoseconds.
    ///
    /// JetStream takes 0 for its default of 30 seconds. This value is less than any timer measures.
    package static let zeroAckWait: UInt64 = 100_000

    /// The end of the name of a topic whose name in SQS ends with `.fifo`.
    package static let fifoEnd = "~fifo"
    /// The defaults of a FIFO queue that differ from those of other queues.
    private static let fifoDefaults = [
        "fifo": "true", "key": "subject:2", "ids": "uuid", "dedup_scope": "queue",
        "dedup_window": "5m",
    ]

    /// The topic with the queue's name; 0 replicas stand for the cluster's default.
    package private(set) var topic: TopicConfiguration
    /// JetStream's `config` of the consumer.
    package private(set) var consumer: JSONObject
    /// The digests of all settings of each half, as far as they are known.
    ///
    /// An edit that starts from these settings then undoes no edit of the topic or the consumer.
    package var digests: (topic: ByteString?, consumer: ByteString?) = (nil, nil)

    /// Describes a queue that exists.
    package init(topic: TopicConfiguration, consumer: JSONObject) {
        self.topic = topic
        self.consumer = consumer
    }

    /// Describes a queue from the `config` of its stream and that of its consumer.
    package init(_ name: String, stream: [UInt8], consumer: JSONObject) throws(APIError) {
        topic = try StreamConfiguration(stream, for: ByteString(name)).newTopic(defaultReplicas: 1)
        self.consumer = consumer
    }

    /// Plans a new queue; `given` has texts by the names in ``QueueSetting/all``.
    ///
    /// SQS clients know a FIFO queue by its name, so that is the default of the setting `fifo`.
    package init(_ name: String, _ given: [String: String] = [:]) throws(Invalid) {
        guard TopicConfiguration.isValidName(name.utf8) else {
            let hint = name.hasSuffix(".fifo") ? " Write \(Self.fifoEnd) for .fifo." : ""
            throw Invalid(text: "Invalid queue name: \(TopicConfiguration.nameRule).\(hint)")
        }
        let isFIFO = given["fifo"].map { $0 == "true" } ?? name.hasSuffix(Self.fifoEnd)
        let settings = isFIFO ? Self.fifoDefaults.merging(given) { $1 } : given
        var queue = JobQueue()
        try queue.set { settings[$0] }
        topic = TopicConfiguration(name: name, replicas: 0)
        topic.stream.queue = queue
        topic.stream.retentionPolicy = .workQueue
        topic.stream.discardsNew = true
        if queue.keyToken > 1 {
            // Every subject then has a key.
            topic.subjects = ["\(name).\(String(repeating: "*.", count: Int(queue.keyToken) - 2))>"]
        }
        var defaults = [
            "ack_wait": "1m", "attempts": "20", "retry": "5s..1h", "dedup_window": "1h",
        ]
        var fixed = ConsumerChanges()
        // A queue is its own dead-letter topic.
        try fixed.setMetadata(ConsumerConfiguration.deadLetterKey, to: topic.name)
        if queue.keyToken > 0 {
            try fixed.setMetadata(KeySource.metadataKey, to: ByteString(queue.keyText))
            defaults["ordered"] = "\(queue.isFIFO)"
        }
        consumer = fixed.creating(JobQueue.consumerName.text)
        try change(defaults)
        try change(settings)
    }

    /// Returns the settings in the body of an HTTP request, which are all its fields but `name`.
    package static func settings(in body: JSONObject) -> [String: String] {
        var settings: [String: String] = [:]
        for (name, value) in body.fields where name != "name" && value != JSONObject.null {
            let isList = value.first == UInt8(ascii: "[")
            settings[name] =
                isList
                ? body.texts(name).joined(separator: ",")
                : body.text(name) ?? ByteString(bytes: value).text
        }
        return settings
    }

    // MARK: Requests

    /// The requests that create the queue, which fail if it exists with other settings.
    package var requests: [Request] { [streamRequest(.streamCreate), consumerRequest("create")] }

    /// The requests that give an existing queue these settings.
    package var updates: [Request] { [streamRequest(.streamUpdate), consumerRequest("update")] }

    /// Returns the requests that change a queue from the settings that were read as `old`.
    ///
    /// Each one fails with a conflict if another edit has come between. The caller then
    /// reads the settings again, and repeats its changes.
    package func updates(from old: QueuePlan) -> [Request] {
        var requests: [Request] = []
        if topic != old.topic {
            requests.append(streamRequest(.streamUpdate, after: old))
        }
        if consumer.bytes != old.consumer.bytes {
            let digest: ByteString = old.digests.consumer ?? EditCondition(old.consumer).digest
            requests.append(consumerRequest("update", condition: digest))
        }
        // A job must not use up its old attempts once it has no dead-letter queue to go to.
        return queue.deadQueue == nil && old.queue.deadQueue != nil ? requests.reversed() : requests
    }

    private func streamRequest(_ endpoint: Endpoint, after old: QueuePlan? = nil) -> Request {
        var stream = StreamConfiguration(topic)
        stream.metadata[EditCondition.metadataKey] = old.map { EditCondition($0.topic).digest }
        stream.condition = old?.digests.topic ?? ""
        if topic.replicas == 0 { stream.metadata[WiberMetadata.replicasKey] = "default" }
        if endpoint == .streamUpdate, topic.placement.spread == nil {
            stream.metadata["wiber.spread"] = "none"
        }
        // An update keeps the value of a key that it omits.
        if endpoint == .streamUpdate, old?.queue.history != queue.history {
            stream.metadata[QueueMetadata.historyKey] = ByteString(queue.text(of: .history))
        }
        return Request(
            endpoint: endpoint,
            subject: endpoint.path(topic.name),
            payload: StreamConfiguration.table.encode(stream)
        )
    }

    private func consumerRequest(_ action: String, condition: ByteString? = nil) -> Request {
        var body = JSONObject()
        if let condition { body.set(EditCondition.field, condition.text) }
        body.set("stream_name", topic.name.text)
        body.set("action", action)
        body.set("config", ConsumerSetting.removingOmittedKeys(of: consumer))
        return Request(
            endpoint: .consumerCreate,
            subject: Endpoint.consumerCreate.path(topic.name, JobQueue.consumerName),
            payload: body.bytes
        )
    }

    // MARK: Settings

    /// Returns a setting's value as people write it; empty if the server chooses it.
    package func text(of setting: QueueSetting) -> String {
        switch (setting.storage, setting.name) {
        case (.topic(let row), _):
            let value = topic[row]
            return value == .unset || value == .list([])
                ? "none" : ConsumerSetting.text(of: row.spelled(value))
        case (.consumer(let row), let name):
            if name == "max_running", row.value(in: consumer) == nil { return "" }
            if name == "ack_wait", consumer.number(name) == Self.zeroAckWait { return "0s" }
            if name == "max_waiting" {
                return "\(consumer.number(name) ?? UInt64(QueueRules.waitingMaxDefault))"
            }
            return row.text(in: consumer).isEmpty ? "none" : row.text(in: consumer)
        case (.special, "key"): return queue.keyText
        case (.special, "ordered"): return "\(isOrdered)"
        case (.queue(let row), _): return queue.text(of: row)
        case (.special, _): return topic.replicas == 0 ? "" : "\(topic.replicas)"
        }
    }

    private var queue: JobQueue { topic.stream.queue ?? JobQueue() }

    /// Whether the jobs of each key run one at a time, in their order.
    package var isOrdered: Bool {
        queue.keyToken > 0 && ConsumerSetting.named["key_in_flight"]?.text(in: consumer) == "1"
    }

    /// Changes some settings, and keeps all others.
    package mutating func change(_ given: [String: String]) throws(Invalid) {
        let known = QueueSetting.all.map(\.name)
        if let name = given.keys.sorted().first(where: { !known.contains($0) }) {
            throw Invalid(text: "Unknown setting \(name): use \(known.joined(separator: ", ")).")
        }
        var new = queue
        try new.set { given[$0] }
        if let text = queue.refusal(ofChangeTo: new) { throw Invalid(text: text) }
        topic.stream.queue = new
        if let text = given["replicas"] {
            guard let count = Int(text), (1...5).contains(count) else {
                throw Invalid(text: "Invalid replicas: use a number from 1 to 5.")
            }
            topic.replicas = count
        }
        let settings = try resolvingOrder(in: given)
        var changes = ConsumerChanges()
        for setting in QueueSetting.all {
            guard let text = settings[setting.name] else { continue }
            switch setting.storage {
            case .special, .queue: continue
            case .topic(let row): topic[row] = try Self.parse(text, row, as: setting.name)
            case .consumer(let row):
                let isZero =
                    row.name == "ack_wait" && DurationText.parse(text.utf8)?.nanoseconds == 0
                do { try changes.set(row, to: [isZero ? "\(Self.zeroAckWait)ns" : text]) } catch {
                    throw Invalid(text: "Invalid \(setting.name): use \(row.syntax).")
                }
            }
        }
        let oldWaitingMax = consumer.number("max_waiting")
        consumer = changes.applied(to: consumer)
        // The server refuses this too, but only once a new queue has its topic.
        let waitingMax = consumer.number("max_waiting") ?? 0
        if let text = QueueRules.refusal(ofWaitingMax: waitingMax, old: oldWaitingMax) {
            throw Invalid(text: text)
        }
        if let text = topic.retentionRefusal { throw Invalid(text: text) }
        guard queue.isFIFO, !isOrdered else { return }
        throw Invalid(text: "A FIFO queue must stay ordered. Create a standard queue instead.")
    }

    /// Takes `dead_max_age` from the queue that exists, for a declaration that leaves it out.
    ///
    /// Queues that earlier versions have created have a limit which their users never named.
    package mutating func keepDeadMaxAge(of present: TopicConfiguration) {
        topic.stream.queue?.deadMaxAge = present.stream.queue?.deadMaxAge ?? 0
    }

    /// Replaces the keys and values that the queue keeps for applications.
    package mutating func setMetadata(_ metadata: [ByteString: ByteString]) {
        topic.stream.metadata = metadata
    }

    /// Expresses `ordered` as the limit on a key's running jobs.
    private func resolvingOrder(in given: [String: String]) throws(Invalid) -> [String: String] {
        for name in ["ordered", "key_in_flight", "key_rate"] where queue.keyToken == 0 {
            guard let text = given[name], text != "false", text != "none" else { continue }
            throw Invalid(text: "The setting \(name) needs a queue with a key, such as subject:2.")
        }
        guard let text = given["ordered"] else { return given }
        guard let wantsOrder = Bool(text) else {
            throw Invalid(text: "Invalid ordered: use true or false.")
        }
        var settings = given
        if let limit = given["key_in_flight"] {
            guard wantsOrder == (limit == "1") else {
                throw Invalid(
                    text: "A queue is ordered if key_in_flight is 1. Set only one of them."
                )
            }
        } else if wantsOrder != isOrdered {
            settings["key_in_flight"] = wantsOrder ? "1" : "100"
        }
        return settings
    }

    private static func parse(
        _ text: String,
        _ row: TopicSetting,
        as name: String
    ) throws(Invalid) -> TopicValue {
        if row.kind == .subjects || row.kind == .tags {
            let words = text.split { $0 == "," || $0 == " " }.map { ByteString(String($0)) }
            guard words.isEmpty || text == "none" else { return .list(words) }
            guard row.kind == .tags else {
                throw Invalid(text: "A queue needs at least one subject.")
            }
            return .list([])
        }
        guard let value = WiberMetadata.parse(ByteString(text), row),
            WiberMetadata.isValid(value, row)
        else {
            throw Invalid(text: "Invalid \(name): use \(WiberMetadata.expected(row.kind)).")
        }
        return value
    }
}
