/// The shape of a JSON value, from which the OpenAPI document and the console's types are written.
package indirect enum Schema: Equatable, Sendable {
    /// One field of an object.
    package struct Field: Equatable, Sendable {
        /// The key, as it is in JSON.
        package let name: String
        package let schema: Schema
        package let isRequired: Bool

        package init(_ name: String, _ schema: Schema, isRequired: Bool = false) {
            self.name = name
            self.schema = schema
            self.isRequired = isRequired
        }
    }

    case flag, integer, unsigned, number, text, any
    /// One of these strings.
    case choice([String])
    case list(Schema)
    /// An object with any keys.
    case map(Schema)
    case object([Field])
    case nullable(Schema)
    /// A value that has at least one of these shapes.
    case either([Schema])
    /// A shape that is declared once under a name.
    case named(String, Schema)
    /// A body that is not JSON.
    case bytes
    /// No body.
    case nothing

    /// Derives the shape of a type from what it asks a decoder for.
    package init(_ type: (some Decodable).Type) { self = SchemaProbe.schema(of: type) }

    /// The fields of an object; `nil` for any other shape.
    package var fields: [Field]? {
        if case .named(_, let schema) = self { return schema.fields }
        guard case .object(let fields) = self else { return nil }
        return fields
    }
}

/// A type that states its shape, because the shape does not follow from its properties.
package protocol CustomSchema: Decodable {
    /// The shape.
    static var schema: Schema { get }
}

/// An enumeration whose cases are strings in JSON.
package protocol NamedCases: Codable, Sendable, CaseIterable, RawRepresentable<String> {}

extension Schema {
    /// The named shapes within some shapes, sorted by name.
    static func declarations(in schemas: [Schema]) -> [(name: String, schema: Schema)] {
        var found: [String: Schema] = [:]
        var waiting = schemas
        while let next = waiting.popLast() {
            switch next {
            case .named(let name, let schema):
                precondition(found[name] ?? schema == schema, "Two shapes have the name \(name)")
                if found.updateValue(schema, forKey: name) == nil { waiting.append(schema) }
            case .list(let schema), .map(let schema), .nullable(let schema): waiting.append(schema)
            case .object(let fields): waiting += fields.map(\.schema)
            case .either(let schemas): waiting += schemas
            case .flag, .integer, .unsigned, .number, .text, .any, .choice, .bytes, .nothing: break
            }
        }
        return found.sorted { $0.key < $1.key }.map { ($0.key, $0.value) }
    }
}
