import ArgumentParser
import WiberBase
import WiberJSON
import WiberJetStream
import WiberOperations

/// An option for each row of `ConsumerSetting.all`.
///
/// ArgumentParser finds a type's options through its mirror, and decodes them by their labels.
struct ConsumerOptions<Action: TopicAction>: ParsableArguments, CustomReflectable {
    /// The texts of each option that was passed, by its setting's name.
    private var passed: [String: [String]] = [:]

    init() {}

    init(from decoder: any Decoder) throws {
        let values = try decoder.container(keyedBy: OptionKey.self)
        for setting in ConsumerSetting.all {
            let key = OptionKey(stringValue: setting.name)
            if setting.kind == .flag {
                let flag = try values.decode(Flag<Bool?>.self, forKey: key)
                passed[setting.name] = flag.wrappedValue.map { ["\($0)"] }
            } else if setting.isRepeatable {
                let texts = try values.decode(Option<[String]>.self, forKey: key).wrappedValue
                passed[setting.name] = texts.isEmpty ? nil : texts
            } else {
                let option = try values.decode(Option<String?>.self, forKey: key)
                passed[setting.name] = option.wrappedValue.map { [$0] }
            }
        }
    }

    var customMirror: Mirror {
        let children = ConsumerSetting.all.map {
            (label: Optional($0.name), value: Self.option(for: $0))
        }
        return Mirror(self, children: children)
    }

    func has(_ name: String) -> Bool { passed[name] != nil }

    func changes() throws -> ConsumerChanges {
        var changes = ConsumerChanges()
        for setting in given where setting.kind != .labels {
            do {
                try changes.set(setting, to: passed[setting.name] ?? [], now: ConsumerEdit.now)
            } catch {
                throw ValidationError("Invalid value for \(setting.flags). Use \(setting.syntax).")
            }
        }
        for label in passed["metadata"] ?? [] {
            let parts = label.split(separator: "=", maxSplits: 1, omittingEmptySubsequences: false)
                .map { ByteString(String($0)) }
            guard parts.count == 2, !parts[0].isEmpty else {
                throw ValidationError("Invalid value for --metadata. Use KEY=VALUE.")
            }
            do {
                try changes.setMetadata(parts[0], to: parts[1].isEmpty ? nil : parts[1])
            } catch {
                throw ValidationError(error.text)
            }
        }
        return changes
    }

    func validate() throws {
        if !Action.creates, let fixed = given.first(where: { $0.effect == nil }) {
            throw ValidationError("\(fixed.flags) cannot be changed. \(fixed.remedy)")
        }
        guard Action.creates || !passed.isEmpty else {
            throw ValidationError("Pass at least one setting to change, such as --max-deliver 5.")
        }
        let config = try changes().creating("")
        guard config["ack_wait"] == nil || config["backoff"] == nil else {
            throw ValidationError("Use either --ack-wait or --backoff, not both.")
        }
        guard Action.creates else { return }
        for setting in given where setting.value(in: config) != nil {
            try setting.checkConditions(in: config)
        }
    }

    private var given: [ConsumerSetting] { ConsumerSetting.all.filter { has($0.name) } }

    private static func option(for setting: ConsumerSetting) -> Any {
        let names = NameSpecification(setting.options.map { .customLong($0) })
        let choices = setting.kind.choices.map(\.name).joined(separator: ", ")
        var text = setting.help
        if setting.kind == .labels { text += " KEY= removes one." }
        if setting.isRepeatable { text += " Can be repeated." }
        if !choices.isEmpty { text += " (values: \(choices))" }
        if Action.creates, setting.kind != .flag, !setting.standard.isEmpty {
            text += " (default: \(setting.standard))"
        }
        // An edit knows a fixed setting only to refuse it with a remedy.
        let isListed = Action.creates || setting.effect != nil
        let help = ArgumentHelp(
            text,
            valueName: setting.kind == .flag ? nil : setting.kind.noun,
            visibility: isListed ? .default : .hidden
        )
        if setting.kind == .flag {
            return Flag<Bool?>(name: names, inversion: .prefixedNo, help: help)
        }
        if setting.isRepeatable {
            return Option<[String]>(wrappedValue: [], name: names, help: help)
        }
        return Option<String?>(name: names, help: help)
    }
}

extension ConsumerSetting {
    /// All names of the option, because the parser does not say which one was used.
    fileprivate var flags: String { options.map { "--\($0)" }.joined(separator: "/") }

    fileprivate var isRepeatable: Bool { kind == .labels || kind.isList && kind != .durations }

    /// The advice for a fixed setting; those in the general group choose the start.
    fileprivate var remedy: String {
        guard group != .general else { return "Move the consumer with `wiber consumer reset`." }
        return "Create another consumer with `wiber consumer add`, and use --from to continue where"
            + " this one is. On a work queue, delete this one first and omit --from. The jobs stay."
            + (name == "max_waiting" ? " For a job queue, use `wiber queue edit`." : "")
    }

    /// Checks that the options which this one needs were passed.
    fileprivate func checkConditions(in config: JSONObject) throws {
        for condition in conditions where condition.values != [""] {
            guard let other = Self.named[condition.name] else { continue }
            let text = other.text(in: config)
            if condition.values?.contains(text) ?? !text.isEmpty { continue }
            let values = condition.values.map { " " + $0.joined(separator: " or ") } ?? ""
            throw ValidationError("\(flags) requires \(other.flags)\(values).")
        }
    }
}
