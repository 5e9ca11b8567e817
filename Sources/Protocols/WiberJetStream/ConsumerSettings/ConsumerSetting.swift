package import WiberBase

/// One setting of a consumer, as a row of ``all``.
///
/// JetStream, the commands, `wiber apply`, the HTTP API and the console all derive their handling of
/// a setting from its row (docs/design/code.md#consumer-settings).
package struct ConsumerSetting: Sendable {
    /// The section in which people find a setting.
    package enum Group: String, Sendable, CaseIterable {
        case general = "General"
        case acknowledgements = "Acknowledgements"
        case scheduling = "Order and rates"
        case push = "Push delivery"
        case advanced = "Advanced"
    }

    /// The result of an update of a setting.
    enum Change {
        /// The update is refused, with this name for the setting in the error.
        case fixed(String)
        /// The update has this effect on a running consumer.
        case live(String)
    }

    /// A value that another setting must have, or this one has no effect.
    package struct Condition: Sendable {
        /// The other setting's name.
        package let name: String
        /// Its allowed values, of which the empty text means none; `nil` for any value.
        package let values: [String]?
    }

    /// The name in files and requests, and with dashes in commands.
    package let name: String
    /// The name for people.
    package let label: String
    /// The sentences that say what the setting does.
    package let help: String
    /// The values that it takes.
    package private(set) var kind = Kind.flag
    /// Its section.
    package private(set) var group = Group.advanced
    /// The names of its command-line option, of which the first follows from ``name``.
    package private(set) var options: [String]
    /// The default; empty if the setting then has no value.
    package private(set) var standard = ""
    /// The values that it needs in other settings.
    package private(set) var conditions: [Condition] = []
    /// Its key in JetStream's `metadata`; `nil` if it has fields there.
    package private(set) var metadataKey: ByteString?
    private(set) var fields: [Field<ConsumerFields>] = []
    private(set) var protectsMessages = false
    private let change: Change

    /// Starts a row, which one of the functions under "Storage" must complete.
    init(_ name: String, _ label: String, _ help: String, _ change: Change) {
        self.name = name
        self.label = label
        self.help = help
        self.change = change
        options = [String(name.map { $0 == "_" ? "-" : $0 })]
    }

    /// The effect of a change on a running consumer; `nil` if the setting cannot be changed.
    package var effect: String? { if case .live(let text) = change { text } else { nil } }

    /// The names of its fields in JetStream's `config`.
    package var fieldNames: [String] { fields.map(\.name) }

    /// The error for any change; `nil` if the setting can be changed.
    var refusal: APIError? {
        guard case .fixed(let words) = change else { return nil }
        return .consumerRefused("\(words) can not be updated")
    }

    // MARK: Attributes

    private func with(_ change: (inout Self) -> Void) -> Self {
        var row = self
        change(&row)
        return row
    }

    func group(_ group: Group) -> Self { with { $0.group = group } }
    func option(_ alias: String) -> Self { with { $0.options.append(alias) } }
    func standard(_ text: String) -> Self { with { $0.standard = text } }
    /// Marks a setting that can shrink; see ``shrinks(from:to:)``.
    var protective: Self { with { $0.protectsMessages = true } }
    func excludes(_ other: String) -> Self { needs(other, [""]) }

    func needs(_ other: String, _ values: [String]? = nil) -> Self {
        with { $0.conditions.append(Condition(name: other, values: values)) }
    }

    // MARK: Storage

    /// Stores the setting in the field of JetStream that has its name.
    func field<Value>(
        _ kind: Kind,
        _ path: any WritableKeyPath<ConsumerFields, Value> & Sendable,
        _ form: FieldKind<Value>,
        _ presence: Field<ConsumerFields>.Presence = .omittedWhenEmpty
    ) -> Self {
        let update: Field<ConsumerFields>.Update<Value> = refusal.map { .fixed($0) } ?? .free
        return stored(kind, in: [Field(name, path, form, presence, update: update)])
    }

    /// Stores one of several values, of which the first is the default.
    ///
    /// JetStream also accepts the words in `synonyms`.
    func choice<Value: Equatable & Sendable>(
        _ path: any WritableKeyPath<ConsumerFields, Value> & Sendable,
        _ presence: Field<ConsumerFields>.Presence,
        _ cases: [(value: Value, choice: Choice)],
        synonyms: [(text: String, value: Value)] = []
    ) -> Self {
        let words = cases.map { (text: $0.choice.name, value: $0.value) } + synonyms
        return field(.choice(cases.map(\.choice)), path, .choice(among: words), presence)
    }

    /// Stores a setting that JetStream does not have under a key of the metadata.
    func key(_ kind: Kind, _ key: ByteString) -> Self {
        stored(kind, in: []).with { $0.metadataKey = key }
    }

    func stored(_ kind: Kind, in fields: [Field<ConsumerFields>]) -> Self {
        with { row in
            row.kind = kind
            row.fields = fields
            if kind == .flag { row.standard = "false" }
            if let first = kind.choices.first { row.standard = first.name }
        }
    }
}
