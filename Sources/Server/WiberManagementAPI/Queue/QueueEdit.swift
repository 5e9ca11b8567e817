package import WiberJSON
package import WiberJetStream

/// New values for some of the settings in `QueueSetting.all`.
package struct QueueEdit: RequestDocument, CustomSchema {
    package static let example = #"{"attempts":5,"retry":"1s..1m"}"#

    package static var schema: Schema { .named("QueueEdit", .object(QueueCreation.settings)) }

    package let fields: JSONObject

    package init(from decoder: any Decoder) throws { fields = try JSONObject(from: decoder) }
    package func encode(to encoder: any Encoder) throws { try fields.encode(to: encoder) }
}

/// One setting of a queue, with its value.
struct QueueSettingRow: Document {
    let name, help: String
    /// The value as people write it; empty if the server chooses it.
    let value: String
    /// Whether the value is `true` or `false`.
    let flag: Bool
}

/// All settings of a queue.
package struct QueueSettingList: Document {
    let settings: [QueueSettingRow]
    /// The URL for clients of SQS, if this node has an application port and SQS allows the name.
    let sqsUrl: String?

    package init(_ plan: QueuePlan, sqsURL: String?) {
        sqsUrl = sqsURL
        settings = QueueSetting.all.map {
            .init(name: $0.name, help: $0.help, value: plan.text(of: $0), flag: $0.noun == nil)
        }
    }
}
