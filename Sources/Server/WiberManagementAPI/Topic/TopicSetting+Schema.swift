import WiberBase
package import WiberJSON
import WiberSettings

/// A new topic, with the keys and the values of the configuration file.
package struct TopicCreation: Document, CustomSchema {
    package static var schema: Schema {
        let transforms = Schema.Field("transforms", .list(.map(.text)))
        let origin = Schema.named(
            "NewOrigin",
            .object((Schema(SourceRequest.self).fields ?? []) + [transforms])
        )
        let fixed = ["key", "ids", "fifo"].map { Schema.Field($0, .text) }
        let own = [
            Schema.Field("name", .text, isRequired: true), Schema.Field("replicas", .unsigned),
            Schema.Field("mirror", origin), Schema.Field("sources", .list(origin)),
            Schema.Field("queue", .object(fixed + TopicEdit.queueFields)),
        ]
        return .named("TopicCreation", .object(own + TopicSetting.all.fields(\.requestField)))
    }

    private let fields: JSONObject

    package init(_ fields: JSONObject) { self.fields = fields }

    package init(from decoder: any Decoder) throws { fields = try JSONObject(from: decoder) }

    package func encode(to encoder: any Encoder) throws { try fields.encode(to: encoder) }
}

/// The settings to change in a topic, in which `null` removes a value.
package struct TopicEdit: Document, CustomSchema {
    /// The settings of a job queue that can change.
    fileprivate static var queueFields: [Schema.Field] {
        JobQueue.Setting.editable.map { Schema.Field($0.rawValue, .text) }
    }

    package static var schema: Schema {
        let queue = Schema.Field("queue", .object(queueFields))
        return .named("TopicEdit", .object([queue] + TopicSetting.all.fields(\.requestField)))
    }

    private let fields: JSONObject

    package init(_ fields: JSONObject) { self.fields = fields }

    package init(from decoder: any Decoder) throws { fields = try JSONObject(from: decoder) }

    package func encode(to encoder: any Encoder) throws { try fields.encode(to: encoder) }
}

extension TopicReport: CustomSchema {
    /// Reveals the stored properties, which the custom schema would hide.
    private struct Properties: Decodable {
        init(from decoder: any Decoder) throws { _ = try TopicReport(from: decoder) }
    }

    package static var schema: Schema {
        let own = Schema(Properties.self).fields ?? []
        let settings = TopicSetting.all.fields(\.reportField).filter { setting in
            !own.contains { $0.name == setting.name }
        }
        return .named("TopicReport", .object(own + settings))
    }
}

extension [TopicSetting] {
    /// The fields of the settings, with an object for each block.
    fileprivate func fields(_ field: (TopicSetting) -> Schema.Field) -> [Schema.Field] {
        var blocks: Set<String> = []
        return compactMap { setting in
            guard let block = setting.block else { return field(setting) }
            guard blocks.insert(block).inserted else { return nil }
            let inner = filter { $0.block == block }.map(field)
            return Schema.Field(
                block,
                .object(inner),
                isRequired: inner.contains(where: \.isRequired)
            )
        }
    }
}

extension TopicSetting {
    fileprivate var requestField: Schema.Field {
        Schema.Field(key, .nullable(shape == .unsigned ? .either([.unsigned, .text]) : shape))
    }

    fileprivate var reportField: Schema.Field {
        let mayBeUnset = shape == .unsigned || standard == .unset
        return Schema.Field(
            reportKey,
            mayBeUnset ? .nullable(shape) : shape,
            isRequired: isAlwaysReported
        )
    }

    private var shape: Schema {
        switch kind {
        case .flag: .flag
        case .count, .size, .duration: .unsigned
        case .choice(let choices): .choice(choices.map(\.name))
        case .text, .rule, .tagKey: .text
        case .subjects, .tags: .list(.text)
        case .map: .map(.text)
        }
    }
}
