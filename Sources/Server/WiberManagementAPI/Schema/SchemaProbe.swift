/// A decoder that records what a type asks for, and answers with empty values.
final class SchemaProbe: Decoder {
    /// The type's shape cannot be derived, so it must conform to ``CustomSchema``.
    private struct Unsupported: Error {}

    private static let primitives: [(sample: any Decodable & Sendable, schema: Schema)] = [
        ("", .text), (false, .flag), (0.0, .number), (0, .integer), (Int32(0), .integer),
        (Int64(0), .integer), (UInt(0), .unsigned), (UInt8(0), .unsigned), (UInt16(0), .unsigned),
        (UInt32(0), .unsigned), (UInt64(0), .unsigned),
    ]

    private var fields: [Schema.Field] = []
    private var single: Schema?

    var codingPath: [any CodingKey] { [] }
    var userInfo: [CodingUserInfoKey: Any] { [:] }

    static func schema<Value: Decodable>(of _: Value.Type) -> Schema {
        if let custom = Value.self as? any CustomSchema.Type { return custom.schema }
        if let primitive = primitives.first(where: { type(of: $0.sample) == Value.self }) {
            return primitive.schema
        }
        let name = String(reflecting: Value.self).split(separator: ".").dropFirst().joined()
        if let named = Value.self as? any NamedCases.Type {
            return .named(name, .choice(named.names))
        }
        let probe = SchemaProbe()
        guard (try? Value(from: probe)) != nil else {
            preconditionFailure("\(name) must conform to CustomSchema or NamedCases")
        }
        return probe.single ?? .named(name, .object(probe.fields))
    }

    private static func sample<Value: Decodable>(of _: Value.Type) throws -> Value {
        let known: (any Decodable)? =
            primitives.first { type(of: $0.sample) == Value.self }?.sample
            ?? (Value.self as? any NamedCases.Type)?.firstCase
            ?? (Value.self as? any RangeReplaceableCollection.Type)?.init() as? any Decodable
        if let known, let value = known as? Value { return value }
        return try Value(from: SchemaProbe())
    }

    func container<Key: CodingKey>(keyedBy type: Key.Type) -> KeyedDecodingContainer<Key> {
        KeyedDecodingContainer(Fields(probe: self))
    }

    func unkeyedContainer() throws -> any UnkeyedDecodingContainer { throw Unsupported() }

    func singleValueContainer() -> any SingleValueDecodingContainer { Single(probe: self) }

    private struct Single: SingleValueDecodingContainer {
        let probe: SchemaProbe

        var codingPath: [any CodingKey] { [] }

        func decodeNil() -> Bool { true }

        func decode<Value: Decodable>(_ type: Value.Type) throws -> Value {
            probe.single = schema(of: type)
            return try sample(of: type)
        }
    }

    private final class Fields<Key: CodingKey>: KeyedDecodingContainerProtocol {
        private let probe: SchemaProbe
        /// A type asks whether a key is present only if its field is optional.
        private var optional: Set<String> = []

        var codingPath: [any CodingKey] { [] }
        var allKeys: [Key] { [] }

        init(probe: SchemaProbe) { self.probe = probe }

        func contains(_ key: Key) -> Bool {
            optional.insert(key.stringValue)
            return true
        }

        func decodeNil(forKey key: Key) -> Bool { false }

        func decode<Value: Decodable>(_ type: Value.Type, forKey key: Key) throws -> Value {
            let name = key.stringValue.map { $0.isUppercase ? "_" + $0.lowercased() : String($0) }
            let isRequired = !optional.contains(key.stringValue)
            probe.fields.append(
                Schema.Field(name.joined(), schema(of: type), isRequired: isRequired)
            )
            return try sample(of: type)
        }

        func nestedContainer<Nested: CodingKey>(
            keyedBy type: Nested.Type,
            forKey key: Key
        ) throws -> KeyedDecodingContainer<Nested> { throw Unsupported() }

        func nestedUnkeyedContainer(forKey key: Key) throws -> any UnkeyedDecodingContainer {
            throw Unsupported()
        }

        func superDecoder() throws -> any Decoder { throw Unsupported() }

        func superDecoder(forKey key: Key) throws -> any Decoder { throw Unsupported() }
    }
}

extension NamedCases {
    fileprivate static var names: [String] { allCases.map(\.rawValue) }
    fileprivate static var firstCase: (any Decodable)? { allCases.first }
}

extension Array: CustomSchema where Element: Decodable {
    package static var schema: Schema { .list(Schema(Element.self)) }
}

extension Dictionary: CustomSchema where Key == String, Value: Decodable {
    package static var schema: Schema { .map(Schema(Value.self)) }
}

extension Optional: CustomSchema where Wrapped: Decodable {
    package static var schema: Schema { .nullable(Schema(Wrapped.self)) }
}
