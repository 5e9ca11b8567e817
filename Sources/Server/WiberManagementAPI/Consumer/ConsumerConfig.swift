package import WiberJSON
import WiberJetStream

/// A document whose fields are settings of a consumer.
package protocol ConsumerSettingsDocument: Document, CustomSchema {
    /// The settings, with the names and the values of the JetStream API.
    var settings: JSONObject { get }

    /// Creates the document.
    init(settings: JSONObject)
}

extension ConsumerSettingsDocument {
    package init(from decoder: any Decoder) throws {
        self.init(settings: try JSONObject(from: decoder))
    }

    package func encode(to encoder: any Encoder) throws { try settings.encode(to: encoder) }
}

/// The settings that a consumer has.
package struct ConsumerConfig: ConsumerSettingsDocument {
    package static let schema = Schema.named(
        "ConsumerConfig",
        .object(ConsumerSetting.storedFields)
    )

    package let settings: JSONObject

    package init(settings: JSONObject) { self.settings = settings }
}

/// The body that creates a consumer.
package struct ConsumerCreation: ConsumerSettingsDocument, RequestDocument {
    package static let example = #"{"name":"billing","filter":"orders.paid"}"#
    package static let schema = Schema.named(
        "ConsumerCreation",
        .object(
            ConsumerSetting.requestFields.map {
                Schema.Field($0.name, $0.schema, isRequired: $0.name == "name")
            }
        )
    )

    package let settings: JSONObject

    package init(settings: JSONObject) { self.settings = settings }
}

/// The body that changes a consumer, in which `null` restores a default.
package struct ConsumerUpdate: ConsumerSettingsDocument, RequestDocument {
    package static let example = #"{"ack_wait":"1m","max_deliver":null}"#
    package static let allowsNull = true
    package static let schema = Schema.named(
        "ConsumerUpdate",
        .object(
            // The JetStream API would ignore these three.
            ConsumerSetting.requestFields.filter {
                !["pause_until", "direct", "sourcing"].contains($0.name)
            }
            .map { Schema.Field($0.name, .nullable($0.schema)) }
        )
    )

    package let settings: JSONObject

    package init(settings: JSONObject) { self.settings = settings }
}

extension ConsumerSetting {
    /// The fields of JetStream's `config`.
    fileprivate static let storedFields =
        otherFields
        + all.flatMap { setting in
            setting.fieldNames.map { name in
                Schema.Field(
                    name,
                    setting.schema(of: name),
                    isRequired: ["deliver_policy", "ack_policy"].contains(name)
                )
            }
        }

    /// A request may also use a setting's own name, and the text that a command takes for it.
    fileprivate static let requestFields =
        otherFields
        + all.flatMap { setting in
            Set(setting.fieldNames + [setting.name]).sorted().map { name in
                let stored = setting.schema(of: name)
                let hasOneForm = stored == .text || setting.kind == .labels
                let texts: [Schema] = setting.kind == .durations ? [.text, .list(.text)] : [.text]
                return Schema.Field(name, hasOneForm ? stored : .either([stored] + texts))
            }
        }

    /// The fields that belong to no setting.
    private static let otherFields = [
        Schema.Field("name", .text), Schema.Field("durable_name", .text),
        Schema.Field("pause_until", .text), Schema.Field("direct", .flag),
        Schema.Field("sourcing", .flag),
    ]

    private func schema(of field: String) -> Schema {
        switch kind {
        case .flag: .flag
        case .count, .limit, .size, .duration, .inFlight: .integer
        case .durations: .list(.integer)
        case .subjects, .names: field == "filter_subject" ? .text : .list(.text)
        case .labels: .map(.text)
        // JetStream has more words for a choice than the table offers.
        case .time, .percent, .text, .subject, .name, .topic, .rate, .delays, .keySource, .choice:
            .text
        }
    }
}
