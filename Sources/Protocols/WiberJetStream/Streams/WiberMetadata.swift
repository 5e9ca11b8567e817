import WiberBase
import WiberClientProtocols

/// The metadata keys that start with `wiber.`, which stand for the topic settings that JetStream
/// has no field for.
///
/// A key that an update leaves out keeps its value, so that a client that knows nothing of these
/// settings cannot destroy them. The value `none` removes a setting.
enum WiberMetadata {
    private struct Key: Sendable {
        let name: ByteString
        /// The valid values, for the error message.
        let expected: String
        /// Returns the value, or `nil` if the topic has the default.
        let read: @Sendable (TopicConfiguration) -> String?
        /// Sets the value, and returns whether it is valid.
        let write: @Sendable (String, inout TopicConfiguration) -> Bool
    }

    private static let prefix = "wiber."

    private static let keys = [

        Key(name: "wiber.dedup", expected: "id, content or none") { topic in
            dedupKeys.first { $0.key == topic.dedupKey && $0.key != .id }?.text
        } write: { text, topic in
            guard let key = dedupKeys.first(where: { $0.text == text })?.key else { return false }
            topic.dedupKey = key
            return true
        },
        duration("wiber.default_ttl", \.timeToLiveDefault),
        duration("wiber.delete_after_idle", \.deleteAfterIdle),
        Key(name: "wiber.keep_from", expected: "a sequence or none") { topic in
            topic.keepFrom.map { "\($0)" }
        } write: { text, topic in
            topic.keepFrom = UInt64(text)
            return topic.keepFrom.map { $0 > 0 && $0 < .max } ?? (text == "none")
        },
        duration("wiber.local_max_age", \.localRetention.maxAge),
        Key(name: "wiber.local_max_bytes", expected: "a size, such as 10GiB, or none") { topic in
            topic.localRetention.maxBytes.map { SizeText.format(bytes: $0) }
        } write: { text, topic in
            topic.localRetention.maxBytes = SizeText.parse(text.utf8)
            return topic.localRetention.maxBytes.map { $0 > 0 } ?? (text == "none")
        },
        Key(name: "wiber.spread", expected: "a tag key or none") { topic in
            topic.placement.spread
        } write: { text, topic in
            topic.placement.spread = text == "none" ? nil : text
            return topic.placement.isValid
        },
        // This key only affects the creation of a stream, so it is never echoed.
        Key(name: "wiber.replicas", expected: "default") { _ in
            nil
        } write: { text, _ in
            text == "default"
        },
    ]

    private static let dedupKeys: [(text: String, key: TopicConfiguration.DedupKey)] = [
        ("id", .id), ("content", .content), ("none", .none),
    ]

    /// Adds a key for each setting in which the topic differs from the default.
    static func added(
        to metadata: [ByteString: ByteString],
        from topic: TopicConfiguration
    ) -> [ByteString: ByteString] {
        var metadata = metadata
        for key in keys { metadata[key.name] = key.read(topic).map { ByteString($0) } }
        return metadata
    }

    /// Changes the settings whose keys are present, and returns the application's own keys.
    static func apply(
        _ metadata: [ByteString: ByteString],
        to topic: inout TopicConfiguration
    ) throws(APIError) -> [ByteString: ByteString] {
        guard metadata["wiber.archive"] == nil else {
            throw .invalidStream(
                "Tiering has replaced the metadata wiber.archive. Remove it, and move max_age and"
                    + " max_bytes to the metadata wiber.local_max_age and wiber.local_max_bytes."
                    + " max_age and max_bytes now delete messages from the archive too."
            )
        }
        var rest = metadata
        for key in keys {
            guard let text = rest.removeValue(forKey: key.name)?.text,
                key.read(topic)?.utf8.elementsEqual(text.utf8) != true
            else { continue }
            guard key.write(text, &topic) else {
                throw .invalidStream("Invalid metadata \(key.name): use \(key.expected).")
            }
        }
        guard !rest.keys.contains(where: { $0.starts(with: prefix) }) else {
            let known = keys.map(\.name.text).joined(separator: ", ")
            throw .invalidStream(
                "Unknown metadata key with the prefix \(prefix) Use one of \(known)."
            )
        }
        return rest
    }

    private static func duration(
        _ name: ByteString,
        _ path: any WritableKeyPath<TopicConfiguration, UInt64?> & Sendable
    ) -> Key {
        Key(name: name, expected: "a duration from 1s on, such as 1h30m, or none") { topic in
            topic[keyPath: path].map { DurationText.format(nanoseconds: $0) }
        } write: { text, topic in
            let span = DurationText.parse(text.utf8)
            topic[keyPath: path] = span?.nanoseconds
            return span.map { $0 >= .seconds(1) && $0.nanoseconds <= Int64.max } ?? (text == "none")
        }
    }
}
