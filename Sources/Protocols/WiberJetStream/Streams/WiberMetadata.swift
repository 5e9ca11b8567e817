import WiberBase
import WiberSettings

/// The metadata keys that start with `wiber.`, which stand for the topic settings that JetStream
/// has no field for.
///
/// A key that an update leaves out keeps its value, so that a client that knows nothing of these
/// settings cannot destroy them. The value `none` removes a setting.
///
/// Tools such as Terraform compare the metadata that they have sent with the metadata that they
/// get. A client's spelling, such as `60m` or `none`, is therefore stored, and is returned for as
/// long as it describes the setting.
enum WiberMetadata {
    /// This key only affects the creation of a stream, so it is never returned.
    static let replicasKey: ByteString = "wiber.replicas"

    static let keys: [(name: ByteString, setting: TopicSetting)] =
        TopicSetting.all.compactMap { setting in
            guard case .metadata(let name) = setting.streamForm else { return nil }
            return ("wiber.\(name ?? setting.path)", setting)
        }
        .sorted { $0.name < $1.name }

    /// Returns a topic's metadata, with a key for each setting that differs from the default.
    static func metadata(of topic: TopicConfiguration) -> [ByteString: ByteString] {
        var metadata = topic.stream.metadata
        for (name, setting) in keys
        where metadata[name].flatMap({ parse($0, setting) }) != topic[setting] {
            metadata[name] = standardText(of: setting, in: topic)
        }
        QueueMetadata.write(topic.stream.queue, into: &metadata)
        return metadata
    }

    /// Changes the settings whose keys are present, and returns the metadata to store.
    static func apply(
        _ metadata: [ByteString: ByteString],
        to topic: inout TopicConfiguration
    ) throws(APIError) -> [ByteString: ByteString] {
        var stored = metadata
        try QueueMetadata.take(from: &stored, into: &topic.stream.queue)
        for (name, setting) in keys {
            guard let text = metadata[name] else { continue }
            guard let value = parse(text, setting),
                value == topic[setting] || isValid(value, setting)
            else {
                throw .invalidStream("Invalid metadata \(name): use \(expected(setting.kind)).")
            }
            topic[setting] = value
            if text == standardText(of: setting, in: topic) { stored[name] = nil }
        }
        guard stored.removeValue(forKey: replicasKey) ?? "default" == "default" else {
            throw .invalidStream("Invalid metadata \(replicasKey): use default.")
        }
        let known = keys.map(\.name) + [replicasKey]
        guard stored.keys.allSatisfy({ !TopicSetting.isOwnKey($0) || known.contains($0) }) else {
            let list = known.map(\.text).joined(separator: ", ")
            throw .invalidStream("Unknown metadata key with the prefix wiber. Use one of \(list).")
        }
        return stored
    }

    /// The text for a value that no client has spelled; `nil` for the default.
    private static func standardText(
        of setting: TopicSetting,
        in topic: TopicConfiguration
    ) -> ByteString? {
        switch (setting.kind, topic[setting]) {
        case (_, setting.standard): nil
        case (.duration, .number(let span)): ByteString(DurationText.format(nanoseconds: span))
        case (.size, .number(let bytes)): ByteString(SizeText.format(bytes: bytes))
        case (_, .number(let number)): "\(number)"
        case (_, .flag(let isOn)): isOn ? "true" : "false"
        case (_, let value): value.text ?? "none"
        }
    }

    static func parse(_ text: ByteString, _ setting: TopicSetting) -> TopicValue? {
        switch setting.kind {
        case .choice(let choices): choices.contains { text == $0.name } ? .text(text) : nil
        case _ where text == "none": setting.standard
        case .flag: text == "true" || text == "false" ? .flag(text == "true") : nil
        case .count: UInt64(text.text).map(TopicValue.number)
        case .size: SizeText.parse(text.utf8).map(TopicValue.number)
        case .duration: DurationText.parse(text.utf8).map { .number($0.nanoseconds) }
        case .text, .rule, .tagKey: .text(text)
        case .subjects, .tags, .map: nil
        }
    }

    static func isValid(_ value: TopicValue, _ setting: TopicSetting) -> Bool {
        switch (setting.kind, value) {
        case (.duration, .number(let span)): (1_000_000_000...UInt64(Int64.max)).contains(span)
        case (_, .number(let number)): number > 0 && number < .max
        case (.tagKey, .text(let key)): NodeTag.isValidKey(key.text)
        case _: true
        }
    }

    static func expected(_ kind: TopicSetting.Kind) -> String {
        switch kind {
        case .choice(let choices):
            choices.dropLast().map(\.name).joined(separator: ", ")
                + " or \(choices.last?.name ?? "")"
        case .flag: "true or false"
        case .count: "a whole number or none"
        case .size: "a size, such as 10GiB, or none"
        case .duration: "a duration from 1s on, such as 1h30m, or none"
        case .tagKey: "a tag key or none"
        case .text, .rule, .subjects, .tags, .map: "a text or none"
        }
    }
}
