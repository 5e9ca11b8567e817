/// The purpose of a topic, which `/api/topics` reports as `kind`.
///
/// It is derived from the name and the settings, and is not stored. The Swift client has its own
/// copy of the rules for buckets (docs/design/protocols.md#the-swift-client).
public enum TopicKind: String, CaseIterable, Sendable {
    /// An application's messages.
    case plain
    /// A bucket of keys and values.
    case keyValue = "kv"
    /// A bucket of files.
    case objects = "object"
    /// The sessions or the messages of MQTT.
    case mqtt
    /// The delayed messages of another topic.
    case delayQueue = "delayed"
    /// The topic that supervises an account's standby.
    case supervisor
    /// A job queue.
    case queue

    /// The start of the subjects of all key-value buckets.
    public static let keySubjectRoot = "$KV."

    /// Returns the kind that a name implies, which is a bucket, ``mqtt`` or ``plain``.
    public init(name: some UTF8Text) {
        let isMQTT = name.utf8.starts(with: Self.mqtt.namePrefix.utf8)
        self = isMQTT ? .mqtt : Self.bucket(of: name)?.kind ?? .plain
    }

    /// The start of the names of this kind's topics; empty if there is none.
    public var namePrefix: String {
        switch self {
        case .plain, .supervisor, .queue: ""
        case .keyValue: "KV_"
        case .objects: "OBJ_"
        case .mqtt: "$MQTT_"
        case .delayQueue: DelayQueue.namePrefix
        }
    }

    /// Returns the name of a topic of this kind, such as the one that stores the bucket `name`.
    public func topic(_ name: some UTF8Text) -> ByteString { topic(bytes: Array(name.utf8)[...]) }

    /// The same as ``topic(_:)``, for a name within a longer text.
    public func topic(bytes name: ArraySlice<UInt8>) -> ByteString {
        var bytes: [UInt8] = []
        bytes.reserveCapacity(namePrefix.utf8.count + name.count)
        bytes += namePrefix.utf8
        bytes += name
        return ByteString(bytes: bytes)
    }

    /// Returns the kind and the name of the bucket that a topic stores, if it stores one.
    public static func bucket(of topic: some UTF8Text) -> (kind: TopicKind, name: String)? {
        for kind in [keyValue, objects] where topic.utf8.starts(with: kind.namePrefix.utf8) {
            let name = Array(topic.utf8.dropFirst(kind.namePrefix.utf8.count))
            guard TopicConfiguration.isPlainName(name) else { return nil }
            return (kind, String(decoding: name, as: UTF8.self))
        }
        return nil
    }

    /// Returns the subject of a key, or of a pattern, in the topic of a key-value bucket.
    public static func subject(ofKey key: ByteString, in topic: ByteString) -> ByteString {
        var bytes: [UInt8] = []
        bytes.reserveCapacity(topic.utf8.count + key.utf8.count + 2)
        bytes += keySubjectRoot.utf8
        bytes += topic.utf8.dropFirst(keyValue.namePrefix.utf8.count)
        bytes.append(UInt8(ascii: "."))
        bytes += key.utf8
        return ByteString(bytes: bytes)
    }

    /// Gives a topic the settings with which NATS clients create a bucket of this kind, if any.
    public func applyDefaults(to topic: inout TopicConfiguration) {
        let name = Self.bucket(of: topic.name)?.name ?? "_"
        switch self {
        case .keyValue:
            topic.subjects = [Self.subject(ofKey: ">", in: self.topic(name))]
            topic.retention.maxPerSubject = 1
            topic.allowsTimeToLive = true
            topic.stream.deniesDelete = true
        case .objects: topic.subjects = ["$O.\(name).C.>", "$O.\(name).M.>"]
        case .plain, .mqtt, .delayQueue, .supervisor, .queue: return
        }
        topic.allowsRollup = true
        topic.stream.discardsNew = true
        topic.stream.allowsDirectGet = true
    }
}

extension TopicConfiguration {
    /// The topic's purpose.
    public var kind: TopicKind {
        if intended.delayTarget != nil { return .delayQueue }
        if intended.isJobQueue { return .queue }
        return primary == nil ? TopicKind(name: name) : .supervisor
    }
}
