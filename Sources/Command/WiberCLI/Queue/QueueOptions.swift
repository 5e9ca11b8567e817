import ArgumentParser
import WiberBase
import WiberJetStream
import WiberSQS

/// An option for each row of `QueueSetting.all`.
///
/// ArgumentParser finds a type's options through its mirror, and decodes them by their labels.
struct QueueOptions: ParsableArguments, CustomReflectable {
    /// The text of each option that was passed, by its setting's name.
    private(set) var settings: [String: String] = [:]

    init() {}

    init(from decoder: any Decoder) throws {
        let values = try decoder.container(keyedBy: OptionKey.self)
        for setting in QueueSetting.all {
            let key = OptionKey(stringValue: setting.name)
            if setting.noun == nil {
                let flag = try values.decode(Flag<Bool?>.self, forKey: key)
                settings[setting.name] = flag.wrappedValue.map { "\($0)" }
            } else {
                let option = try values.decode(Option<String?>.self, forKey: key)
                settings[setting.name] = option.wrappedValue
            }
        }
        // `queue add` takes the name of a FIFO queue in SQS, so its dead-letter queue has one too.
        if let name = settings["dead_queue"].flatMap({ QueueName($0.utf8) }), name.isFIFO {
            settings["dead_queue"] = name.topic.text
        }
    }

    var customMirror: Mirror {
        let children = QueueSetting.all.map {
            (label: Optional($0.name), value: Self.option(for: $0))
        }
        return Mirror(self, children: children)
    }

    private static func option(for setting: QueueSetting) -> Any {
        let name = NameSpecification.customLong(String(setting.name.map { $0 == "_" ? "-" : $0 }))
        let help = ArgumentHelp(setting.help, valueName: setting.noun)
        guard setting.noun == nil else { return Option<String?>(name: name, help: help) }
        return Flag<Bool?>(name: name, inversion: .prefixedNo, help: help)
    }
}
