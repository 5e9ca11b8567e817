import WiberBase
import WiberJetStream

/// One row of the table of consumer settings, from which the console builds its forms.
package struct ConsumerSettingRow: Document {
    /// A value that another setting must have.
    struct SettingCondition: Document {
        let key: String
        /// The allowed values, of which the empty text means none; missing for any value.
        let values: [String]?
    }

    /// The table.
    package static let all = ConsumerSetting.all.map { Self($0) }

    let key: String
    let label: String
    let help: String
    let group: String
    let kind: String
    /// Whether a value has several elements.
    let list: Bool
    let `default`: String
    /// The effect of a change, unless the setting is fixed.
    let effect: String?
    /// Pairs of a name and a label.
    let choices: [[String]]
    let needs: [SettingCondition]
    /// The fields of a consumer's `config` that can have the value.
    let fields: [String]
    let metadataKey: String?

    private init(_ setting: ConsumerSetting) {
        key = setting.name
        label = setting.label
        help = setting.help
        group = setting.group.rawValue
        kind = setting.kind.choices.isEmpty ? "\(setting.kind)" : "choice"
        list = setting.kind.isList
        `default` = setting.standard
        effect = setting.effect
        choices = setting.kind.choices.map { [$0.name, $0.label] }
        needs = setting.conditions.map { SettingCondition(key: $0.name, values: $0.values) }
        fields = setting.fieldNames
        metadataKey = setting.metadataKey?.text
    }
}
