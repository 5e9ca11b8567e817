import ArgumentParser
import Foundation
import WiberAdminClient
import WiberBase
import WiberJSON
import WiberManagementAPI
import WiberSettings
import WiberTerminal

/// The command whose options ``TopicOptions`` provides.
protocol TopicAction {
    /// Whether the command also has the settings that cannot be changed.
    static var creates: Bool { get }
}

/// An option for each row of `TopicSetting.all`.
///
/// ArgumentParser finds a type's options through its mirror, and decodes them by their labels.
struct TopicOptions<Action: TopicAction>: ParsableArguments, CustomReflectable {
    /// The value of each option that was passed, in the form of the HTTP API, by its setting's path.
    private(set) var settings = JSONObject()
    private var invalidEntry: String?

    private static var table: [TopicSetting] {
        TopicSetting.all.filter { Action.creates || $0.update != .fixed }
    }

    init() {}

    var customMirror: Mirror {
        var children = Self.table.map { (label: Optional($0.path), value: Self.option(for: $0)) }
        let one = ArgumentHelp("Like --subjects, for one subject. Can be repeated.")
        children.insert(("subject", Option<[String]>(wrappedValue: [], help: one)), at: 2)
        return Mirror(self, children: children)
    }

    private static func option(for setting: TopicSetting) -> Any {
        let names = NameSpecification(setting.options.map { .customLong($0) })
        func help(_ value: String?, _ form: String = "") -> ArgumentHelp {
            let visibility: ArgumentVisibility =
                setting.group == .compatibility ? .hidden : .default
            return ArgumentHelp(setting.help + form, valueName: value, visibility: visibility)
        }
        func text(_ help: ArgumentHelp) -> Any { Option<String?>(name: names, help: help) }
        func list(_ help: ArgumentHelp) -> Any {
            Option<[String]>(wrappedValue: [], name: names, help: help)
        }
        let removal = setting.standard == .unset ? ", or none." : "."
        return switch setting.kind {
        case .flag: Flag<Bool?>(name: names, inversion: .prefixedNo, help: help(nil))
        case .count: text(help("n", " A number, or none."))
        case .size: text(help("size", " A size such as 10GiB, or none."))
        case .duration: text(help("duration", " A duration such as 24h" + removal))
        case .choice(let choices):
            text(help("name", " (values: \(choices.map(\.name).joined(separator: ", ")))"))
        case .text: text(help("text"))
        case .rule: text(help("subject"))
        case .tagKey: text(help("key", " Or none."))
        case .subjects:
            list(help("subjects", " A list with commas, or none. It replaces the current one."))
        case .tags: list(help("tag", " Can be repeated, or none."))
        case .map:
            list(help("key=value", " Can be repeated, or none. They replace the current ones."))
        }
    }

    init(from decoder: any Decoder) throws {
        let values = try decoder.container(keyedBy: OptionKey.self)
        func flag(_ label: String) throws -> Bool? {
            try values.decode(Flag<Bool?>.self, forKey: OptionKey(stringValue: label)).wrappedValue
        }
        func list(_ label: String) throws -> [String] {
            try values.decode(Option<[String]>.self, forKey: OptionKey(stringValue: label))
                .wrappedValue
        }
        for setting in Self.table {
            let path = setting.path
            switch setting.kind {
            case .flag: settings.set(path, try flag(path))
            case .subjects:
                // An empty element is kept, so that the server rejects it.
                let listed = try list(path).flatMap { $0.components(separatedBy: ",") }
                let trimmed = listed.map { $0.trimmingCharacters(in: .whitespaces) }
                settings.set(path, Self.elements(trimmed + (try list("subject"))))
            case .tags: settings.set(path, Self.elements(try list(path)))
            case .map:
                guard let pairs = Self.elements(try list(path)) else { continue }
                let map = entries(pairs)
                settings.set(path, map)
            case .count, .size, .duration, .choice, .text, .rule, .tagKey:
                let option = try values.decode(
                    Option<String?>.self,
                    forKey: OptionKey(stringValue: path)
                )
                settings[path] = option.wrappedValue.map {
                    Self.text($0, of: setting)?.encodedJSON ?? JSONObject.null
                }
            }
        }
    }

    func validate() throws {
        guard let invalidEntry else { return }
        throw ValidationError("Invalid entry '\(invalidEntry)': use KEY=VALUE.")
    }

    private static func elements(_ texts: [String]) -> [String]? {
        texts.isEmpty ? nil : texts == ["none"] ? [] : texts
    }

    private mutating func entries(_ pairs: [String]) -> [String: String] {
        invalidEntry = pairs.first { !$0.contains("=") }
        return pairs.reduce(into: [:]) { entries, pair in
            let key = pair.prefix { $0 != "=" }
            entries[String(key)] = String(pair.dropFirst(key.count + 1))
        }
    }

    /// Translates the words of the `nats` command, and returns `nil` for no value.
    private static func text(_ text: String, of setting: TopicSetting) -> String? {
        if setting.standard == .unset || setting.kind == .rule, text == "none" || text == "-1" {
            return nil
        }
        let isQueue = setting.group == .retention && ["work", "workq", "workqueue"].contains(text)
        return isQueue ? "work-queue" : text
    }

    /// A sentence, with a leading space, that lists what the topic captures after the change.
    ///
    /// The change has already succeeded, so a failed lookup only leaves the sentence out.
    func captureNote(for topic: ProtocolToken, _ api: ManagementClient) async -> String {
        let current = try? await api.call(API.topics.info, topic.text).value
        let passed = settings["subjects"] == nil ? nil : settings.texts("subjects")
        guard let captured = passed ?? current?.subjects else { return "" }
        guard !captured.isEmpty else { return " It captures no subjects." }
        return " It captures: " + Terminal.safe(captured.joined(separator: ", "))
    }

    /// The settings that were passed, in the form that the HTTP API accepts.
    ///
    /// `defaults` has further values by their paths, which a passed setting replaces.
    func body(defaults: JSONObject = JSONObject()) -> JSONObject {
        var body = JSONObject()
        for (path, value) in defaults.fields + settings.fields {
            let keys = path.components(separatedBy: ".")
            guard keys.count > 1 else {
                body[path] = value
                continue
            }
            var block = body.object(keys[0]) ?? JSONObject()
            block[keys[1]] = value
            body.set(keys[0], block)
        }
        return body
    }
}
