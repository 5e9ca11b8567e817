import WiberBase
import WiberConsumer
import WiberJSON
import WiberSettings

/// A digest of the settings from which an edit of a queue has started
/// (docs/design/sqs.md#queue-features).
///
/// An update replaces all settings of a stream or a consumer. Without a condition, it would undo an
/// edit that has come between its reading and its writing.
struct EditCondition: Equatable {
    /// The key in the metadata of a stream's update, which the server does not store.
    static let metadataKey: ByteString = "wiber.queue.if_settings"
    /// The field beside `config` in a consumer's update.
    static let field = "wiber_if_settings"

    let digest: ByteString

    /// Covers the ``QueueSetting``s of a topic apart from its replicas, and its own metadata.
    init(_ topic: TopicConfiguration) {
        let plan = QueuePlan(topic: topic, consumer: JSONObject())
        var texts = QueueSetting.all.compactMap { setting -> ByteString? in
            switch setting.storage {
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

    private init(texts: [ByteString]) {
        var bytes: [UInt8] = []
        for text in texts { bytes.appendBlob(text.utf8) }
        digest = ByteString(String(StableHash.of(bytes), radix: 16))
    }
}

extension APIError {
    /// The settings are no longer those from which an edit has started, so nothing was changed.
    public static let settingsChanged = APIError(
        409,
        badRequest.code,
        "Another edit has changed the queue meanwhile. Read its settings, and edit them again."
    )
}
