package import WiberBase
package import WiberConsumer
import WiberJSON
package import WiberJetStream
import WiberSettings
import Yams

/// A durable consumer, with the fields that the JetStream API has for it.
package struct DeclaredConsumer: Sendable {
    /// The fields that a file can have, in the order of the API; a pause is not a setting.
    package static let keys = ConsumerConfiguration.fieldNames.filter {
        !["name", "durable_name", "pause_until", "direct", "sourcing"].contains($0)
    }
    /// The fields that the API has in nanoseconds, and a file with a unit.
    private static let durations: Set = [
        "ack_wait", "backoff", "idle_heartbeat", "max_expires", "inactive_threshold",
        "priority_timeout",
    ]
    private static let numbers: Set = [
        "opt_start_seq", "max_waiting", "max_deliver", "rate_limit_bps", "max_ack_pending",
        "max_batch", "max_bytes", "num_replicas",
    ]
    private static let flags: Set = ["mem_storage", "flow_control", "headers_only"]
    private static let lists: Set = ["backoff", "filter_subjects", "priority_groups"]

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
        guard let given = reader.fields(node, "a consumer", known: ["name"] + Self.keys) else {
            return nil
        }
        if given["name"] == nil { reader.error(node, "The consumer has no `name`.") }
        (name, fields) = (reader.text(given["name"], "name") ?? "", [:])
        for (key, value) in given where key != "name" {
            var json = JSONWriter()
            if key == "metadata" {
                TopicValue.map(SettingReader.map(value, key, &reader)).write(into: &json)
            } else if Self.lists.contains(key) {
                let elements = reader.list(value, key) ?? []
                json.array(elements) { Self.write($1, as: key, into: &$0, &reader) }
            } else {
                Self.write(value, as: key, into: &json, &reader)
            }
            fields[key] = json.bytes
        }
        guard reader.errors.count == errorCount else { return nil }
    }

    private static func write(
        _ node: Node,
        as key: String,
        into json: inout JSONWriter,
        _ reader: inout ConfigurationReader
    ) {
        if durations.contains(key) {
            json.number(reader.duration(node, key) ?? 0)
        } else if numbers.contains(key) {
            json.number(signed: Int64(reader.integer(node, key, in: -1...Int.max / 2) ?? 0))
        } else if flags.contains(key) {
            json.flag(reader.flag(node, key) ?? false)
        } else if key == "description" {
            json.string(SettingReader.description(node, key, &reader) ?? "")
        } else {
            json.string(reader.text(node, key, limit: 4_096) ?? "")
        }
    }

    /// The settings as an object of the API; a consumer acknowledges each message by default.
    package var json: [UInt8] {
        var json = JSONWriter()
        json.object { json in
            json.field("name", name)
            json.field("durable_name", name)
            if fields["ack_policy"] == nil { json.field("ack_policy", "explicit") }
            for key in Self.keys {
                guard let value = fields[key] else { continue }
                json.key(key)
                json.rawValue(value)
            }
        }
        return json.bytes
    }

    /// Returns the settings that a node would store; `ackPendingMax` is the account's limit.
    package func resolved(
        in topic: TopicConfiguration,
        ackPendingMax: Int?
    ) throws(APIError) -> ConsumerConfiguration {
        var request = JSONWriter()
        request.object { request in
            request.field("stream_name", topic.name)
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
            ackPendingMax: ackPendingMax
        ).configuration
    }

    /// Returns the JSON of a field as a file has it.
    package static func text(of key: String, _ value: [UInt8]) -> String {
        let spelled = value.withUnsafeBytes { bytes -> TopicValue? in
            var json = JSONReader(bytes)
            func element(_ json: inout JSONReader) throws(JSONError) -> ByteString {
                guard durations.contains(key) else { return try json.byteString() ?? "" }
                return ByteString(TopicSetting.duration(nanoseconds: try json.unsigned() ?? 0))
            }
            var (list, map) = ([ByteString](), [ByteString: ByteString]())
            if key == "metadata" {
                try? json.object { (name, json) throws(JSONError) in
                    map[ByteString(name)] = try element(&json)
                }
                return .map(map)
            }
            guard lists.contains(key) else { return (try? element(&json)).map(TopicValue.text) }
            try? json.array { json throws(JSONError) in list.append(try element(&json)) }
            return .list(list)
        }
        return spelled?.yaml ?? String(decoding: value, as: UTF8.self)
    }
}
