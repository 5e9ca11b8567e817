package import WiberBase
package import WiberConsumer
package import WiberJSON
package import WiberJetStream
import WiberSettings
import Yams

/// A durable consumer, with the fields that the JetStream API has for it.
package struct DeclaredConsumer: Sendable {
    /// The fields of the API that hold settings.
    package static let keys = ConsumerSetting.fieldNames
    /// The fields that a file can have in place of a setting's name.
    private static let olderNames = keys.filter { ConsumerSetting.named[$0] == nil }

    /// The name.
    package let name: String
    /// The values of some ``keys``, as JSON.
    package var fields: [String: [UInt8]]

    /// Creates a consumer.
    package init(name: String, fields: [String: [UInt8]]) {
        (self.name, self.fields) = (name, fields)
    }

    /// Returns `nil` after an error.
    init?(_ node: Node, _ reader: inout ConfigurationReader) {
        let errorCount = reader.errors.count
        let known = ["name"] + ConsumerSetting.all.map(\.name) + Self.olderNames
        guard let given = reader.fields(node, "a consumer", known: known) else {
            return nil
        }
        if given["name"] == nil { reader.error(node, "The consumer has no `name`.") }
        name = reader.text(given["name"], "name") ?? ""
        let changes = Self.changes(to: Array(known.dropFirst()), in: given, &reader)
        fields = Dictionary(changes.applied(to: JSONObject()).fields.map { ($0.name, $0.value) }) {
            $1
        }
        guard reader.errors.count == errorCount else { return nil }
    }

    /// Reads the values that a file has for some settings.
    static func changes(
        to keys: [String],
        in given: [String: Node],
        _ reader: inout ConfigurationReader
    ) -> ConsumerChanges {
        var changes = ConsumerChanges()
        for key in keys {
            guard let value = given[key], !value.isNull else { continue }
            do {
                try read(value, key, into: &changes, &reader)
            } catch {
                reader.error(value, error.text)
            }
        }
        return changes
    }

    private static func read(
        _ node: Node,
        _ key: String,
        into changes: inout ConsumerChanges,
        _ reader: inout ConfigurationReader
    ) throws(ConsumerChanges.Invalid) {
        let elements = node.sequence.map { Array($0) } ?? [node]
        let texts = elements.compactMap { $0.scalar?.string }
        guard let setting = ConsumerSetting.named[key] else {
            guard texts.count == elements.count else {
                return reader.error(node, "Invalid \(key): expected text.")
            }
            return try changes.setField(
                key,
                to: node.scalar?.string.encodedJSON ?? texts.encodedJSON
            )
        }
        if setting.kind == .labels {
            for (name, text) in SettingReader.map(node, key, &reader).sorted(by: { $0.key < $1.key }
            ) {
                try changes.setMetadata(name, to: text)
            }
        } else if setting.kind == .flag {
            try changes.set(setting, to: ["\(reader.flag(node, key) ?? false)"])
        } else if setting.kind.isNumber, setting.metadataKey == nil,
            texts == ["0"] || texts == ["-1"]
        {
            // These are JetStream's numbers for the default and for no limit.
            try changes.setField(key, to: Array(texts[0].utf8))
        } else {
            guard texts.count == elements.count, setting.kind.isList || node.scalar != nil else {
                throw setting.invalid
            }
            try changes.set(setting, to: texts)
        }
    }

    /// A line of a file for each setting that has a value.
    package var settingLines: [String] {
        let config = config
        return ConsumerSetting.all.compactMap { setting in
            setting.value(in: config).map { "\(setting.name): \($0.yaml)" }
        }
    }

    /// The fields as an object, without a name or any default.
    package var config: JSONObject {
        JSONObject(fields: Self.keys.compactMap { key in fields[key].map { (key, $0) } })
    }

    /// The settings as an object of the API; a consumer acknowledges each message by default.
    package var json: [UInt8] {
        var whole = ConsumerChanges().creating(name)
        whole.merge(config)
        return whole.bytes
    }

    /// Returns the settings that a node would store; `ackPendingMax` is the account's limit.
    ///
    /// The values of the `current` consumer stay valid, whatever limits the topic has now.
    package func resolved(
        in topic: TopicConfiguration,
        ackPendingMax: Int?,
        replacing current: DeclaredConsumer? = nil
    ) throws(APIError) -> ConsumerConfiguration {
        // A restore would lower the consumer's replicas to those of the topic.
        var wide = topic
        wide.replicas = Int(UInt8.max)
        var existing = current.flatMap {
            try? ConsumerConfiguration.restored(from: $0.json, name: ByteString(name), topic: wide)
        }
        // A declaration is complete, so it inherits no `wiber.` key.
        existing?.metadata = [:]
        var request = JSONWriter()
        request.object { request in
            request.field("stream_name", topic.name)
            request.field(ConsumerCreateRequest.deliberateField, true)
            request.key("config")
            request.rawValue(json)
        }
        return try ConsumerCreateRequest(
            payload: request.bytes,
            endpoint: .consumerCreate,
            stream: topic.name,
            consumer: ByteString(name),
            filter: "",
            topic: topic,
            ackPendingMax: ackPendingMax,
            existing: { _ in existing }
        ).configuration
    }
}
