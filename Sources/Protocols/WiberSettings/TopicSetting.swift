public import WiberBase
import WiberSubject

/// One setting of a topic, as a row of ``all``.
///
/// The configuration file, the HTTP API, JetStream, the commands, `wiber apply` and the console all
/// derive their handling of a setting from its row (docs/design/code.md#topic-settings).
public struct TopicSetting: Sendable {
    /// The values that a setting takes.
    public enum Kind: Equatable, Sendable {
        /// On or off.
        case flag
        /// A whole number from 1 on, or none.
        case count
        /// A size in bytes, or none.
        case size
        /// A duration of at least this many nanoseconds; none only if the minimum is above 0.
        case duration(minimum: UInt64)
        /// One of some names, each with its label for people.
        case choice([Choice])
        /// Free text.
        case text
        /// A subject, a pattern or a template, which is empty if there is none.
        case rule
        /// A list of subjects and patterns.
        case subjects
        /// A list of node tags.
        case tags
        /// The key of a node tag, or none.
        case tagKey
        /// Keys and values.
        case map
    }

    /// One value of a setting that has a fixed set of them.
    public struct Choice: Equatable, Sendable {
        /// The value in files and requests.
        public let name: String
        /// The value for people.
        public let label: String
    }

    /// The section in which people find a setting.
    public enum Group: String, Sendable {
        /// The description and the subjects.
        case general = "General"
        /// The limits that delete the oldest messages.
        case retention = "Retention"
        /// The limits that move messages to the archive.
        case tiering = "Tiering"
        /// All other limits.
        case limits = "Other limits"
        /// Placement, compression and deduplication.
        case storage = "Storage"
        /// The operations that a topic allows.
        case features = "Features"
        /// The settings that matter only to NATS clients.
        case compatibility = "NATS compatibility"
    }

    /// The changes that an existing topic accepts.
    public enum Update: Equatable, Sendable {
        /// All.
        case free
        /// None.
        case fixed
        /// The flag cannot be turned off.
        case onlyOn
        /// All but those to or from this choice.
        case except(ByteString)
    }

    /// The form in which the JetStream API has a setting.
    public enum StreamForm: Equatable, Sendable {
        /// A metadata key with this name after `wiber.`; `nil` for the setting's path.
        case metadata(String?)
        /// A Boolean field with this name.
        case flag(String)
        /// Another form, which `StreamConfiguration` converts.
        case converted
    }

    /// The key in files and requests, after the key of its block and a dot if it is in one.
    public let path: String
    /// The name for people.
    public let label: String
    /// One sentence that says what the setting does.
    public let help: String
    /// The values that it takes.
    public private(set) var kind = Kind.flag
    /// Its section.
    public private(set) var group = Group.features
    /// The names of its command-line option; the first one is the usual one.
    public private(set) var options: [String]
    /// The changes that an existing topic accepts.
    public private(set) var update = Update.free
    /// Its form in the JetStream API.
    public private(set) var streamForm = StreamForm.metadata(nil)
    /// Whether reports have the setting even while it has its default.
    public private(set) var isAlwaysReported = false
    /// The flags that are turned on with this setting.
    private(set) var needs: [String] = []
    private var isFloor = false

    private var read: @Sendable (TopicConfiguration) -> TopicValue = { _ in .unset }
    private var write: @Sendable (inout TopicConfiguration, TopicValue) -> Void = { _, _ in }

    /// Starts a row, which one of the functions under "Storage" must complete.
    init(_ path: String, _ label: String, _ help: String) {
        (self.path, self.label, self.help) = (path, label, help)
        let keys = path.split(separator: ".").map(String.init)
        (block, key) = (keys.dropLast().first, keys.last ?? path)
        options = [String(path.map { $0 == "." || $0 == "_" ? "-" : $0 })]
    }

    /// The key of the setting's block; `nil` if it is in none.
    public let block: String?
    /// The key within its block.
    public let key: String
    /// The value of a new topic, apart from its subjects.
    public var standard: TopicValue { read(Self.blank) }

    private static let blank = TopicConfiguration(name: "", replicas: 1)

    /// Returns the reason why an existing topic does not accept a change, if it does not.
    public func refusal(from old: TopicValue, to new: TopicValue) -> String? {
        let remedy = "Create a new topic instead."
        return switch update {
        case _ where old == new: nil
        case .fixed: "The setting `\(path)` cannot be changed. \(remedy)"
        case .onlyOn where new != .flag(true):
            "The setting `\(path)` cannot be turned off. \(remedy)"
        case .except(let name) where old == .text(name) || new == .text(name):
            "The setting `\(path)` cannot be changed to or from \(name). \(remedy)"
        case .free, .onlyOn, .except: nil
        }
    }

    /// Whether the topic keeps or accepts fewer messages after a change.
    public func shrinks(from old: TopicValue, to new: TopicValue) -> Bool {
        let (before, after) = (old.number ?? .max, new.number ?? .max)
        return switch kind {
        case .count, .size, .duration: isFloor ? after > before : after < before
        case .flag: new == .flag(false)
        case .subjects: !Self.covers(new.list, old.list)
        case .choice: group == .retention && old == standard && new != old
        case .text, .rule, .tags, .tagKey, .map: false
        }
    }

    /// Whether each of the `inner` patterns lies within one of the `outer` ones.
    public static func covers(_ outer: [ByteString], _ inner: [ByteString]) -> Bool {
        inner.allSatisfy { pattern in
            pattern.utf8.withUnsafeBytes { pattern in
                outer.contains { $0.utf8.withUnsafeBytes { Subject.covers($0, pattern) } }
            }
        }
    }

    // MARK: Attributes

    private func with(_ change: (inout Self) -> Void) -> Self {
        var row = self
        change(&row)
        return row
    }

    func group(_ group: Group) -> Self { with { $0.group = group } }
    func options(_ names: String...) -> Self { with { $0.options = names } }
    func update(_ update: Update) -> Self { with { $0.update = update } }
    func stream(_ form: StreamForm) -> Self { with { $0.streamForm = form } }
    func needs(_ paths: String...) -> Self { with { $0.needs = paths } }
    var alwaysReported: Self { with { $0.isAlwaysReported = true } }
    /// Marks a number that protects more messages the lower it is.
    var floor: Self { with { $0.isFloor = true } }

    // MARK: Storage

    typealias Path<Value> = any WritableKeyPath<TopicConfiguration, Value> & Sendable

    func stored(
        _ kind: Kind,
        read: @escaping @Sendable (TopicConfiguration) -> TopicValue,
        write: @escaping @Sendable (inout TopicConfiguration, TopicValue) -> Void
    ) -> Self {
        with { ($0.kind, $0.read, $0.write) = (kind, read, write) }
    }

    func flag(_ path: Path<Bool>) -> Self {
        stored(.flag) {
            .flag($0[keyPath: path])
        } write: {
            $0[keyPath: path] = $1 == .flag(true)
        }
    }

    func limit(_ kind: Kind, _ path: Path<UInt64?>) -> Self {
        stored(kind) {
            TopicValue($0[keyPath: path])
        } write: {
            $0[keyPath: path] = $1.number
        }
    }

    /// Stores a number for which 0 means that there is none, unless 0 is one of its values.
    func number(_ kind: Kind, _ path: Path<UInt64>) -> Self {
        stored(kind) {
            let number = $0[keyPath: path]
            return number > 0 || kind == .duration(minimum: 0) ? .number(number) : .unset
        } write: {
            $0[keyPath: path] = $1.number ?? 0
        }
    }

    func text(_ kind: Kind, _ path: Path<ByteString>) -> Self {
        stored(kind) {
            .text($0[keyPath: path])
        } write: {
            $0[keyPath: path] = $1.text ?? ""
        }
    }

    func choice<Value: Equatable & Sendable>(
        _ path: Path<Value>,
        _ cases: (value: Value, name: String, label: String)...
    ) -> Self {
        stored(.choice(cases.map { Choice(name: $0.name, label: $0.label) })) { topic in
            .text(ByteString(cases.first { $0.value == topic[keyPath: path] }?.name ?? ""))
        } write: { topic, new in
            guard let found = cases.first(where: { new.text == ByteString($0.name) }) else {
                return
            }
            topic[keyPath: path] = found.value
        }
    }

    fileprivate func get(_ topic: TopicConfiguration) -> TopicValue { read(topic) }
    fileprivate func set(_ topic: inout TopicConfiguration, _ value: TopicValue) {
        write(&topic, value)
    }
}

extension TopicConfiguration {
    /// The value of a setting, of which a new one must be valid for its kind.
    public subscript(setting: TopicSetting) -> TopicValue {
        get { setting.get(self) }
        set { setting.set(&self, newValue) }
    }
}
