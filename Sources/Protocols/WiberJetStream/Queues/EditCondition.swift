package import WiberBase
package import WiberConsumer
import WiberJSON
import WiberSettings

/// A digest of the settings from which an edit has started (docs/design/metadata.md#edits).
///
/// An update replaces all settings of a stream, a consumer or a schedule. Without a condition, it
/// would undo an edit that has come between its reading and its writing.
package struct EditCondition: Equatable {
    /// The key in the metadata of a queue's update, which the server does not store.
    static let metadataKey: ByteString = "wiber.queue.if_settings"
    /// The field of an update that has the digest; for a consumer, it is beside `config`.
    package static let field = "wiber_if_settings"
    /// The field in which a node reports the digest of all settings.
    package static let reportedField = "wiber_settings"

    /// The hash, in hexadecimal.
    package let digest: ByteString

    /// Covers all that an update of a stream replaces.
    package init(allOf topic: TopicConfiguration) {
        var stream = StreamConfiguration(topic)
        stream.metadata = ServerMetadata.removed(from: stream.metadata)
        self.init(json: StreamConfiguration.table.encode(stream))
    }

    /// Covers all that an update of a consumer replaces, which its pause is not part of.
    package init(allOf consumer: ConsumerConfiguration) {
        var settings = consumer
        settings.pauseUntil = nil
        self.init(json: ConsumerFields.table.encode(ConsumerFields(settings)))
    }

    /// Covers the settings of a schedule.
    package init(allOf schedule: ScheduleRequest) {
        self.init(json: ScheduleRequest.table.encode(schedule))
    }

    /// Returns the digest that a request to replace a schedule names; empty for none.
    package static func digest(in payload: [UInt8]) throws(APIError) -> ByteString {
        try FieldTable<ByteString>("", [Field(field, \.self, .text)]).decode(payload)
    }

    /// Covers the ``QueueSetting``s of a topic apart from its replicas, and its own metadata.
    init(_ topic: TopicConfiguration) {
        let plan = QueuePlan(topic: topic, consumer: JSONObject())
        var texts = QueueSetting.all.compactMap { setting -> ByteString? in
            switch setting.storage {
            case .queue(let row) where (topic.stream.queue ?? JobQueue()).omits(row): nil
            case .topic, .queue: ByteString(plan.text(of: setting))
            case .consumer, .special: nil
            }
        }
        for (key, value) in topic.stream.metadata.sorted(by: { $0.key < $1.key })
        where !TopicSetting.isOwnKey(key) {
            texts += [key, value]
        }
        self.init(texts: texts)
    }

    /// Covers the ``QueueSetting``s in JetStream's `config` of a consumer.
    init(_ consumer: JSONObject) {
        self.init(
            texts: QueueSetting.all.compactMap { setting in
                guard case .consumer(let row) = setting.storage else { return nil }
                return ByteString(row.text(in: consumer))
            }
        )
    }

    init(_ consumer: ConsumerConfiguration) {
        self.init(JSONObject(ConsumerFields.table.encode(ConsumerFields(consumer))) ?? JSONObject())
    }

    private init(json: [UInt8]) { self.init(texts: [ByteString(bytes: json)]) }

    private init(texts: [ByteString]) {
        var bytes: [UInt8] = []
        for text in texts { bytes.appendBlob(text.utf8) }
        digest = ByteString(String(StableHash.of(bytes), radix: 16))
    }
}

extension APIError {
    /// The settings are no longer those from which an edit has started, so nothing was changed.
    package static let editConflict = APIError(
        409,
        badRequest.code,
        "Another edit has changed the settings meanwhile. Read them, and edit them again."
    )

    /// The same for a queue, whose commands in version 0.4 recognize this text.
    public static let settingsChanged = APIError(
        409,
        badRequest.code,
        "Another edit has changed the queue meanwhile. Read its settings, and edit them again."
    )
}
