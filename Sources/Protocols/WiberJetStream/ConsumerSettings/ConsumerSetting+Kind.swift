import WiberBase
import WiberConsumer
package import WiberJSON
package import WiberSettings
import WiberSubject

extension ConsumerSetting {
    /// One value of a setting that has a fixed set of them.
    package struct Choice: Equatable, Sendable {
        /// The value in commands, files and requests.
        package let name: String
        /// The value for people.
        package let label: String
        let alias: String?

        init(_ name: String, _ label: String, alias: String? = nil) {
            self.name = name
            self.label = label
            self.alias = alias
        }
    }

    /// The syntax of a setting's values, which ``ConsumerSetting/syntax`` describes.
    package enum Kind: Equatable, Sendable {
        case flag, count, size, duration, durations, time, percent, text, subject, subjects
        case name, names, topic, rate, keySource, inFlight, delays, labels
        /// A count for which JetStream has -1 if there is none.
        case limit
        case choice([Choice])

        /// The values of a choice, and none for any other kind.
        package var choices: [Choice] { if case .choice(let all) = self { all } else { [] } }
        /// Whether a value has several elements.
        package var isList: Bool { [.durations, .subjects, .names].contains(self) }
        /// Whether a value is a whole number, also in JetStream.
        package var isNumber: Bool { [.count, .limit, .size].contains(self) }

        /// The placeholder for a value in a command's help.
        package var noun: String { words.noun }

        fileprivate var words: (noun: String, syntax: String) {
            switch self {
            case .flag: ("flag", "true or false")
            case .count, .limit: ("n", "a whole number from 1")
            case .size: ("size", "a size such as 1MiB")
            case .duration: ("duration", "a duration with a unit, such as 500ms, 30s or 1h")
            case .durations: ("durations", "a duration for each delivery, such as 1s,30s,5m")
            case .time:
                ("time", "a time such as 2026-11-23T08:00:00Z, or outside files an age such as 1h")
            case .percent: ("percent", "a percentage such as 10%")
            case .text: ("text", "a text")
            case .subject: ("subject", "a subject such as audit.in")
            case .subjects: ("subject", "subjects or patterns, such as orders.eu or orders.*.paid")
            case .name: ("name", "a name without spaces")
            case .names: ("name", "names without spaces")
            case .topic: ("topic", "the name of a topic")
            case .rate: ("rate", MessageRate.syntax)
            case .delays: ("delays", RetryDelays.syntax)
            case .keySource:
                ("source", "subject, subject:N for the Nth token of the subject, or header:Name")
            case .inFlight: ("n", "a number from 1 to 1000000, or \(Scheduling.unlimited)")
            case .labels: ("key=value", "keys with text values")
            case .choice(let all): ("name", "one of " + all.map(\.name).joined(separator: ", "))
            }
        }
    }

    /// The value that removes a setting.
    package static let removal = "none"

    /// The valid values, as the words after "use".
    package var syntax: String { kind.words.syntax + (isRemovable ? ", or \(Self.removal)" : "") }

    /// Whether ``removal`` is a value, which it is not where it could be a subject or a text.
    var isRemovable: Bool {
        kind == .limit
            || standard.isEmpty && ![.text, .subject, .subjects, .names, .labels].contains(kind)
    }

    /// Parses a value, or one element of a list; `nil` if it is invalid.
    func parse(_ text: String, now: Timestamp? = nil) -> TopicValue? {
        let bytes = ByteString(text)
        func word(if isValid: Bool) -> TopicValue? { isValid ? .text(bytes) : nil }
        func positive(_ number: UInt64?) -> TopicValue? {
            number.flatMap { (1...UInt64(Int64.max)).contains($0) ? .number($0) : nil }
        }
        switch kind {
        case .flag: return Bool(text).map(TopicValue.flag)
        case .count, .limit: return positive(UInt64(text))
        case .size: return positive(SizeText.parse(text.utf8))
        case .duration, .durations: return positive(DurationText.parse(text.utf8)?.nanoseconds)
        case .time:
            guard let now = now?.rawValue, let age = DurationText.parse(text.utf8)?.nanoseconds
            else { return word(if: Timestamp(clampingRFC3339: text) != nil) }
            return .text(ByteString(Timestamp(rawValue: now - min(now, age)).apiText))
        case .percent:
            return UInt64(text.last == "%" ? text.dropLast() : text[...]).map { .text("\($0)%") }
        case .text: return .text(bytes)
        case .subject, .subjects: return word(if: bytes.utf8.withUnsafeBytes(Subject.isValid))
        case .name, .names: return word(if: !text.isEmpty && text.utf8.allSatisfy { $0 > 32 })
        case .topic: return word(if: TopicConfiguration.isValidName(text.utf8))
        case .rate: return word(if: MessageRate(text) != nil)
        case .delays: return word(if: RetryDelays(text) != nil)
        case .keySource: return word(if: KeySource(text) != nil)
        case .inFlight:
            return word(if: bytes == Scheduling.unlimited || Scheduling.inFlightLimit(bytes) != nil)
        case .labels: return nil
        case .choice(let all):
            return all.first { $0.name == text || $0.alias == text }
                .map { .text(ByteString($0.name)) }
        }
    }

    /// Returns the value in JetStream's `config` as people write it; `nil` if there is none.
    ///
    /// Different spellings of one value give the same result.
    package func value(in config: JSONObject) -> TopicValue? {
        if let metadataKey {
            guard let text = config.object("metadata")?.text(metadataKey.text), !isImplied(text)
            else { return nil }
            return spelled(parse(text) ?? .text(ByteString(text)))
        }
        if kind == .labels {
            let labels = ServerMetadata.removed(from: config.object(name)?.entries ?? [:])
                .filter { !TopicSetting.isOwnKey($0.key) }
            return labels.isEmpty ? nil : .map(labels)
        }
        if kind.isList {
            let spans = config.elements(name).compactMap { UInt64(ByteString(bytes: $0).text) }
            let words = fieldNames.flatMap { config.text($0).map { [$0] } ?? config.texts($0) }
            let texts = words + spans.map(TopicSetting.duration)
            return texts.isEmpty ? nil : .list(texts.map { ByteString($0) })
        }
        if let text = config.text(name) { return parse(text) ?? .text(ByteString(text)) }
        if let number = config.number(name) { return number > 0 ? spelled(.number(number)) : nil }
        if kind == .limit, config[name] != nil { return .text(ByteString(Self.removal)) }
        return config.flag(name) == true ? .flag(true) : nil
    }

    /// Returns ``value(in:)`` on one line, or else the default.
    package func text(in config: JSONObject) -> String {
        value(in: config).map(Self.text(of:)) ?? standard
    }

    /// Whether a change can make a consumer miss messages, give them up sooner, or disappear.
    package func shrinks(from old: JSONObject, to new: JSONObject) -> Bool {
        guard protectsMessages else { return false }
        let before = value(in: old)
        let after = value(in: new)
        if kind == .subjects {
            return !TopicSetting.covers(after?.list ?? [">"], before?.list ?? [">"])
        }
        // The letters that wait for space in their topic would be dropped.
        if kind == .topic { return before != nil && after != before }
        let limits = [old, new].map { parse(text(in: $0))?.number ?? .max }
        return limits[1] < limits[0]
    }

    /// Whether a value of a metadata key means the same as its absence, and so is not stored.
    func isImplied(_ text: String) -> Bool { text == standard && kind != .duration }

    static func text(of value: TopicValue) -> String {
        switch value {
        case .unset: ""
        case .flag(let isOn): "\(isOn)"
        case .number(let number): "\(number)"
        case .text(let text): text.text
        case .list(let texts): texts.map(\.text).joined(separator: ", ")
        case .map(let entries): entries.map { "\($0)=\($1)" }.sorted().joined(separator: ", ")
        }
    }

    private func spelled(_ value: TopicValue) -> TopicValue {
        switch (kind, value) {
        case (.size, .number(let bytes)): .text(ByteString(SizeText.format(bytes: bytes)))
        case (.duration, .number(let span)):
            .text(ByteString(TopicSetting.duration(nanoseconds: span)))
        case (.rate, .text(let rate)) where !rate.utf8.contains(UInt8(ascii: "/")):
            .text("\(rate)/s")
        case _: value
        }
    }
}
