import WiberJetStream

extension Schema {
    /// The shape of a value of the JetStream API.
    init(type: FieldType) {
        switch type {
        case .flag: self = .flag
        case .integer: self = .integer
        case .unsigned: self = .unsigned
        case .number: self = .number
        case .text: self = .text
        case .any: self = .any
        case .choice(let words): self = .choice(words)
        case .list(let element): self = .list(Schema(type: element))
        case .map(let value): self = .map(Schema(type: value))
        case .object(let members): self = .object(members.map { Schema.Field(member: $0) })
        case .nullable(let value): self = .nullable(Schema(type: value))
        case .named(let name, let inner): self = .named(name, Schema(type: inner))
        }
    }

    /// Returns an object's shape with further fields, and any other shape as it is.
    func adding(_ more: [Schema.Field]) -> Schema {
        if case .named(let name, let schema) = self { return .named(name, schema.adding(more)) }
        return fields.map { .object($0 + more) } ?? self
    }
}

extension Schema.Field {
    /// The field that starts each response of the JetStream API, and that few routes pass on.
    static let responseType = Schema.Field("type", .text)

    fileprivate init(member: FieldType.Member) {
        var type = member.type
        // A table leaves such a field out, instead of writing `null`.
        if !member.isRequired, case .nullable(let value) = type { type = value }
        self.init(member.name, Schema(type: type), isRequired: member.isRequired)
    }
}
