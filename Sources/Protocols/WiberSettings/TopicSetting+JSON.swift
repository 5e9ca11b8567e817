public import WiberBase
public import WiberJSON

extension TopicSetting {
    /// The key in a report, in which a duration is a number of milliseconds.
    public var reportKey: String { if case .duration = kind { key + "_ms" } else { key } }

    /// Writes the settings of a topic that are in the group ``Group/general``, or all others.
    ///
    /// A setting with its default is left out, unless it is always reported, or another one of its
    /// block and its group is written.
    public static func report(
        _ topic: TopicConfiguration,
        general: Bool,
        into json: inout JSONWriter
    ) {
        // A list reports thousands of topics in one turn, so this copies no row.
        for section in sections where section.isGeneral == general {
            let shown = section.runs.filter { $0.contains { $0.isShown(in: topic) } }
            guard !shown.isEmpty else { continue }
            func writeShown(_ json: inout JSONWriter) {
                for field in shown.joined() { field.write(topic, into: &json) }
            }
            if let block = section.block {
                json.object(block, writeShown)
            } else {
                writeShown(&json)
            }
        }
    }

    /// A setting with the parts of its report that are the same for all topics.
    private final class ReportField: Sendable {
        let setting: TopicSetting
        private let standard: TopicValue
        private let key: String
        private let unit: UInt64

        init(_ setting: TopicSetting) {
            (self.setting, standard, key) = (setting, setting.standard, setting.reportKey)
            unit = if case .duration = setting.kind { 1_000_000 } else { 1 }
        }

        func isShown(in topic: TopicConfiguration) -> Bool {
            setting.isAlwaysReported || topic[setting] != standard
        }

        func write(_ topic: TopicConfiguration, into json: inout JSONWriter) {
            let value = topic[setting]
            json.key(key)
            if let number = value.number {
                json.number(number / unit)
            } else {
                value.write(into: &json)
            }
        }
    }

    /// Each block, and each setting outside of one, in runs that are written together or not at all.
    private static let sections: [(block: String?, isGeneral: Bool, runs: [[ReportField]])] =
        all.reduce(into: []) { sections, setting in
            if setting.block == nil || sections.last?.block != setting.block {
                sections.append((setting.block, setting.group == .general, []))
            }
            var runs = sections[sections.count - 1].runs
            if runs.last?.last?.setting.group != setting.group { runs.append([]) }
            runs[runs.count - 1].append(ReportField(setting))
            sections[sections.count - 1].runs = runs
        }

    /// Writes values as fields, in which the settings of a block must follow each other.
    fileprivate static func write(
        _ entries: [(setting: TopicSetting, value: TopicValue)],
        into json: inout JSONWriter
    ) {
        var rest = entries[...]
        while let first = rest.first {
            let block = first.setting.block
            let run = rest.prefix { $0.setting.block == block }
            func writeRun(_ json: inout JSONWriter) {
                for (setting, value) in run {
                    json.key(setting.key)
                    value.write(into: &json)
                }
            }
            if let block { json.object(block, writeRun) } else { writeRun(&json) }
            rest = rest.dropFirst(run.count)
        }
    }

    /// Writes the table as an array, from which the console builds its forms.
    public static func describeAll(into json: inout JSONWriter) {
        json.array(all) { json, setting in
            json.object { json in
                json.field("key", setting.path)
                json.field("label", setting.label)
                json.field("help", setting.help)
                json.field("group", setting.group.rawValue)
                json.field("kind", setting.kind.name)
                json.field("fixed", setting.update == .fixed)
                json.key("default")
                (setting.kind == .subjects ? .list([]) : setting.spelled(setting.standard))
                    .write(into: &json)
                guard case .choice(let choices) = setting.kind else { return }
                json.array("choices", choices) { json, choice in
                    json.array([choice.name, choice.label]) { $0.string($1) }
                }
            }
        }
    }
}

extension TopicSetting.Kind {
    /// The form of the value in a request.
    public var name: String {
        switch self {
        case .flag: "flag"
        case .count: "count"
        case .size: "size"
        case .duration: "duration"
        case .choice: "choice"
        case .text, .rule, .tagKey: "text"
        case .subjects, .tags: "list"
        case .map: "map"
        }
    }
}

extension TopicChanges {
    /// Writes the settings as the fields of a request, with the values of the configuration file.
    public func write(into json: inout JSONWriter) {
        TopicSetting.write(entries.map { ($0, $0.spelled($1)) }, into: &json)
    }
}

extension TopicValue {
    /// Writes the value, in which ``unset`` is `null`.
    public func write(into json: inout JSONWriter) {
        switch self {
        case .unset: json.null()
        case .flag(let isOn): json.flag(isOn)
        case .number(let number): json.number(number)
        case .text(let text): json.string(text)
        case .list(let texts): json.array(texts) { $0.string($1) }
        case .map(let entries):
            json.object { json in
                for (key, text) in entries.sorted(by: { $0.key < $1.key }) {
                    json.field(key.text, text)
                }
            }
        }
    }
}
