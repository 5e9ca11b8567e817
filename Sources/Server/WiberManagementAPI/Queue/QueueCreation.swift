package import WiberJSON
import WiberJetStream

/// A new job queue, with its name and any of the settings in `QueueSetting.all`.
package struct QueueCreation: RequestDocument, CustomSchema {
    package static let example = #"{"name":"mail","key":"subject:2"}"#

    static var settings: [Schema.Field] {
        let value = Schema.named("QueueValue", .either([.text, .unsigned, .flag, .list(.text)]))
        return QueueSetting.all.map { Schema.Field($0.name, value) }
    }

    package static var schema: Schema {
        let name = Schema.Field("name", .text, isRequired: true)
        return .named("QueueCreation", .object([name] + settings))
    }

    package let fields: JSONObject

    package init(from decoder: any Decoder) throws { fields = try JSONObject(from: decoder) }
    package func encode(to encoder: any Encoder) throws { try fields.encode(to: encoder) }
}
