import WiberBase
import WiberShardContext
import Yams

/// A setting of a topic that can be changed later.
///
/// The configuration file, a new topic over HTTP and an update over HTTP all read ``all``.
struct TopicSetting {
    typealias Read<Value> = (inout ConfigurationParser, Node) -> Value?

    /// The key, after the key of its block and a dot if it is in one.
    let path: String
    let read: (inout ConfigurationParser, Node, inout TopicChanges) -> Void

    static var all: [TopicSetting] {
        [
            value("description", \.description, description),
            value("subjects", \.subjects) { $0.parseSubjects($1) },
            value("retention.policy", \.retentionPolicy, policy),
            removable("retention.max_age", \.maxAge, duration("max_age")),
            removable("retention.max_bytes", \.maxBytes, bytes("max_bytes")),
            removable("retention.max_messages", \.maxMessages, count("max_messages")),
            removable("retention.max_per_subject", \.maxPerSubject, count("max_per_subject")),
            removable("retention.local_max_age", \.localMaxAge, duration("local_max_age")),
            removable("retention.local_max_bytes", \.localMaxBytes, bytes("local_max_bytes")),
            value("dedup.window", \.dedupWindow, duration("dedup.window")),
            removable("delete_after_idle", \.deleteAfterIdle, duration("delete_after_idle")),
            flag("rollup", \.allowsRollup),
            flag("message_ttl", \.allowsTimeToLive),
            removable("default_ttl", \.timeToLiveDefault, timeToLive),
            removable("keep_from", \.keepFrom, count("keep_from")),
            value("placement.tags", \.placementTags) { $0.parseTags($1) ?? [] },
            removable("placement.spread", \.spread) { $0.parseSpread($1) },
            removable("quota.bytes", \.quotaBytes, bytes("quota.bytes")),
            removable("quota.messages", \.quotaMessages, count("quota.messages")),
            value("compression", \.compression, compression),
        ]
    }

    /// The error for the removed setting `archive`.
    static let oldArchiveText = """
        Tiering has replaced the topic setting `archive`. Remove it, and rename max_age and \
        max_bytes in `retention` to local_max_age and local_max_bytes. max_age and max_bytes now \
        delete messages from the archive too.
        """

    /// The error for a tiered topic in a configuration without an archive.
    static let noArchiveText = """
        The topic cannot be tiered, because the configuration has no `archive`. Add one, or \
        remove local_max_age and local_max_bytes.
        """

    // MARK: Kinds of settings

    private static func value<Value>(
        _ path: String,
        _ field: WritableKeyPath<TopicChanges, Value?>,
        _ read: @escaping Read<Value>
    ) -> TopicSetting {
        TopicSetting(path: path) { parser, node, changes in
            changes[keyPath: field] = read(&parser, node)
        }
    }

    /// A setting that `null` removes.
    private static func removable<Value>(
        _ path: String,
        _ field: WritableKeyPath<TopicChanges, Value??>,
        _ read: @escaping Read<Value>
    ) -> TopicSetting {
        TopicSetting(path: path) { parser, node, changes in
            changes[keyPath: field] = .some(node.isNull ? nil : read(&parser, node))
        }
    }

    private static func flag(
        _ path: String,
        _ field: WritableKeyPath<TopicChanges, Bool?>
    ) -> TopicSetting {
        value(path, field) { $0.reader.flag($1, path) }
    }

    // MARK: Values

    private static func duration(_ name: String) -> Read<UInt64> {
        { $0.reader.duration($1, name) }
    }

    private static func bytes(_ name: String) -> Read<UInt64> { { $0.reader.bytes($1, name) } }

    private static func count(_ name: String) -> Read<UInt64> {
        { $0.reader.integer($1, name, in: 1...Int.max / 2).map { UInt64($0) } }
    }

    private static func description(
        _ parser: inout ConfigurationParser,
        _ node: Node
    ) -> ByteString? {
        if node.isNull {
            parser.reader.error(node, "`description` cannot be null. Omit it or provide text.")
        }
        return parser.reader.text(node, "description", limit: 1_024).map { ByteString($0) }
    }

    private static func timeToLive(_ parser: inout ConfigurationParser, _ node: Node) -> UInt64? {
        guard let duration = parser.reader.duration(node, "default_ttl") else { return nil }
        guard duration >= 1_000_000_000 else {
            parser.reader.error(node, "`default_ttl` must be at least 1s.")
            return nil
        }
        return duration
    }

    private static func policy(
        _ parser: inout ConfigurationParser,
        _ node: Node
    ) -> TopicConfiguration.RetentionPolicy? {
        let policies = TopicConfiguration.RetentionPolicy.allCases
        let name = parser.reader.choice(node, "retention.policy", among: policies.map(\.name))
        return policies.first { $0.name == name }
    }

    private static func compression(
        _ parser: inout ConfigurationParser,
        _ node: Node
    ) -> TopicConfiguration.Compression? {
        switch parser.reader.choice(node, "compression", among: ["none", "zstd"]) {
        case "none": TopicConfiguration.Compression.none
        case "zstd": .zstd
        case _: nil
        }
    }
}
