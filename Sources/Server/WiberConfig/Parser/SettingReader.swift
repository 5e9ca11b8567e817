import WiberBase
import WiberSettings
import Yams

/// Reads the value of a topic's setting from YAML, by the kind of the setting.
enum SettingReader {
    /// The error for a tiered topic in a configuration without an archive.
    static let noArchiveText = """
        The topic cannot be tiered, because the configuration has no `archive`. Add one, or \
        remove local_max_age and local_max_bytes.
        """

    /// Returns the value, for which `null` removes a limit; `nil` after an error.
    static func value(
        of setting: TopicSetting,
        in node: Node,
        _ parser: inout ConfigurationParser
    ) -> TopicValue? {
        let isLimit = setting.group == .retention || setting.group == .tiering
        let name = isLimit && setting.standard == .unset ? setting.key : setting.path
        switch setting.kind {
        case _ where node.isNull && setting.standard == .unset: return .unset
        case .flag: return parser.reader.flag(node, name).map(TopicValue.flag)
        case .count:
            return parser.reader.integer(node, name, in: 1...Int.max / 2).map {
                .number(UInt64($0))
            }
        case .size: return parser.reader.bytes(node, name).map(TopicValue.number)
        case .duration(let minimum): return duration(node, name, minimum, &parser.reader)
        case .choice(let choices):
            return parser.reader.choice(node, name, among: choices.map(\.name))
                .map { .text(ByteString($0)) }
        case .text where node.isNull:
            parser.reader.error(node, "`\(name)` cannot be null. Omit it or provide text.")
            return nil
        case .text: return description(node, name, &parser.reader).map { .text(ByteString($0)) }
        case .rule:
            if node.isNull || node.scalar?.string.isEmpty == true { return .text("") }
            return parser.reader.text(node, name, limit: 1_024).map { .text(ByteString($0)) }
        case .subjects: return .list(parser.parseSubjects(node))
        case .tags: return .list((parser.parseTags(node) ?? []).map { ByteString($0) })
        case .tagKey: return parser.parseSpread(node).map { .text(ByteString($0)) }
        case .map:
            let entries = map(node, name, &parser.reader)
            if let key = entries.keys.first(where: TopicSetting.isOwnKey) {
                parser.reader.error(node, "The key \(key) is reserved. Use the topic's setting.")
            }
            return .map(entries)
        }
    }

    /// Reads free text, which may have several lines, as in the JetStream API.
    static func description(
        _ node: Node,
        _ name: String,
        _ reader: inout ConfigurationReader
    ) -> String? {
        guard let text = node.scalar?.string, text.utf8.count <= 4_096 else {
            reader.error(node, "Invalid \(name): expected text of at most 4096 bytes.")
            return nil
        }
        return text
    }

    /// Reads the rules of an origin.
    static func transforms(
        _ node: Node?,
        _ reader: inout ConfigurationReader
    ) -> [TopicConfiguration.Transform] {
        let limit = TopicConfiguration.Copying.transformsMax
        return (reader.list(node, "transforms", limit: limit) ?? []).map { entry in
            let fields = reader.fields(entry, "a transform", known: ["source", "destination"])
            return TopicConfiguration.Transform(
                source: ByteString(reader.text(fields?["source"], "source") ?? ""),
                destination: ByteString(reader.text(fields?["destination"], "destination") ?? "")
            )
        }
    }

    /// Reads a mapping of texts.
    static func map(
        _ node: Node,
        _ name: String,
        _ reader: inout ConfigurationReader
    ) -> [ByteString: ByteString] {
        let pairs = (node.mapping ?? [:]).map { ($0.key.scalar?.string, $0.value.scalar?.string) }
        guard node.isNull || node.mapping != nil, pairs.allSatisfy({ $0 != nil && $1 != nil })
        else {
            reader.error(node, "Invalid \(name): expected one `KEY: TEXT` per line.")
            return [:]
        }
        return Dictionary(pairs.map { (ByteString($0 ?? ""), ByteString($1 ?? "")) }) { $1 }
    }

    private static func duration(
        _ node: Node,
        _ name: String,
        _ minimum: UInt64,
        _ reader: inout ConfigurationReader
    ) -> TopicValue? {
        if minimum == 0, node.scalar?.string == "0s" { return .number(0) }
        guard let span = reader.duration(node, name) else { return nil }
        guard span >= minimum else {
            let least = TopicSetting.duration(nanoseconds: minimum)
            reader.error(node, "`\(name)` must be at least \(least).")
            return nil
        }
        return .number(span)
    }
}
