import TestPages
import Testing
import WiberBase

@testable import WiberJetStream
@testable import WiberSettings

@Suite("The tables of topic settings and queue settings")
struct SettingTableTests {
    @Test func `the table of topic settings is current`() throws {
        let rows = TopicSetting.all.map { setting -> [String] in
            ["`\(setting.path)`", values(of: setting.kind), standard(of: setting), text(setting)]
        }
        let table = Markdown.table(["Key", "Values", "Default", "Description"], rows)
        try GeneratedFile(reference: "configuration.md").check(parts: ["topic settings": table])
    }

    @Test func `the table of queue settings is current`() throws {
        let rows = QueueSetting.all.map { setting -> [String] in
            // A help text ends with the default, unless that is `false` or `none`.
            let pieces = setting.help.split(separator: " (default: ").map { String($0) }
            let stated: String? = pieces.count > 1 ? String(pieces[1].dropLast()) : nil
            let standard = stated ?? (setting.noun == nil ? "false" : "none")
            let nouns = (setting.noun ?? "true|false").split(separator: "|").map { String($0) }
            let cell = standard.contains(" ") ? standard : "`\(standard)`"
            return ["`\(setting.name)`", Markdown.code(nouns), cell, pieces[0]]
        }
        let table = Markdown.table(["Setting", "Value", "Default", "Meaning"], rows)
        try GeneratedFile(reference: "queue-settings.md").check(parts: ["queue settings": table])
    }

    private func values(of kind: TopicSetting.Kind) -> String {
        switch kind {
        case .flag: "`true`, `false`"
        case .count: "Number"
        case .size: "Size"
        case .duration(let minimum) where minimum > 1:
            "Duration from `\(TopicSetting.duration(nanoseconds: minimum))`"
        case .duration: "Duration"
        case .choice(let choices): Markdown.code(choices.map(\.name))
        case .text: "Text"
        case .rule: "Subject"
        case .subjects: "List of subjects"
        case .tags: "List of tags"
        case .tagKey: "Tag key"
        case .map: "Mapping"
        }
    }

    private func standard(of setting: TopicSetting) -> String {
        if setting.kind == .subjects { return "`NAME` and `NAME.>`" }
        let value = ConsumerSetting.text(of: setting.spelled(setting.standard))
        return value.isEmpty ? "none" : "`\(value)`"
    }

    private func text(_ setting: TopicSetting) -> String {
        var text = setting.help
        // A help text may say this already.
        if !setting.needs.isEmpty, !text.contains("also allows") {
            text += " This turns on \(Markdown.code(setting.needs, separator: " and "))."
        }
        switch setting.update {
        case .free: break
        case .fixed: text += " It cannot be changed."
        case .onlyOn: text += " It cannot be turned off."
        case .except(let name): text += " It cannot be changed to or from `\(name.text)`."
        }
        return text
    }
}
