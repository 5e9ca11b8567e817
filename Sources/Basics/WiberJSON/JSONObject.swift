package import WiberBase

/// A JSON object whose values stay encoded, so that unknown fields can be passed on without change.
///
/// Outside the core, prefer a `Codable` type for a document whose fields are all known.
package struct JSONObject: Sendable {
    /// The encoded value `null`.
    package static let null = Array("null".utf8)

    /// The names and the encoded values, in their original order.
    package private(set) var fields: [(name: String, value: [UInt8])] = []

    /// Creates an empty object.
    package init() {}

    /// Fails unless `bytes` is one valid JSON object.
    package init?(_ bytes: [UInt8]) {
        let fields = Self.read(bytes) { reader in
            var fields: [(name: String, value: [UInt8])] = []
            try reader.object { (name, reader) throws(JSONError) in
                fields.append((name, Array(try reader.rawValue())))
            }
            try reader.end()
            return fields
        }
        guard let fields else { return nil }
        self.fields = fields
    }

    /// Takes names and their encoded values.
    package init(fields: [(name: String, value: [UInt8])]) { self.fields = fields }

    /// The names of the fields, sorted.
    package var names: [String] { Set(fields.map(\.name)).sorted() }

    /// The object's text.
    package var bytes: [UInt8] { encodedJSON }

    /// The encoded value of a field; `nil` if the field is missing.
    ///
    /// Of several fields with one name, the last counts.
    package subscript(name: String) -> [UInt8]? {
        get { fields.last { $0.name == name }?.value }
        set {
            let position = fields.firstIndex { $0.name == name } ?? fields.count
            fields.removeAll { $0.name == name }
            if let newValue { fields.insert((name, newValue), at: position) }
        }
    }

    // MARK: Reading

    /// A field's value, if it is a string.
    package func text(_ name: String) -> String? { Self.read(self[name]) { try $0.text() } }

    /// A field's value, if it is a whole number that is not negative.
    package func number(_ name: String) -> UInt64? { Self.read(self[name]) { try $0.unsigned() } }

    /// A field's value, if it is a Boolean.
    package func flag(_ name: String) -> Bool? { Self.read(self[name]) { try $0.flag() } }

    /// A field's value, if it is an object.
    package func object(_ name: String) -> JSONObject? { self[name].flatMap { JSONObject($0) } }

    /// The encoded elements of a field; empty unless its value is an array.
    package func elements(_ name: String) -> [[UInt8]] {
        let elements = Self.read(self[name]) { reader in
            var elements: [[UInt8]] = []
            try reader.array { (reader) throws(JSONError) in
                elements.append(Array(try reader.rawValue()))
            }
            return elements
        }
        return elements ?? []
    }

    /// The strings among the elements of a field.
    package func texts(_ name: String) -> [String] {
        elements(name).compactMap { Self.read($0) { try $0.text() } }
    }

    /// The objects among the elements of a field.
    package func objects(_ name: String) -> [JSONObject] {
        elements(name).compactMap { JSONObject($0) }
    }

    /// The fields whose values are strings.
    package var entries: [ByteString: ByteString] {
        fields.reduce(into: [:]) { entries, field in
            entries[ByteString(field.name)] = Self.read(field.value) { try $0.byteString() }
        }
    }

    private static func read<Value>(
        _ bytes: [UInt8]?,
        _ body: (inout JSONReader) throws -> Value?
    ) -> Value? {
        bytes?.withUnsafeBytes { bytes in
            var reader = JSONReader(bytes)
            return try? body(&reader)
        }
    }

    // MARK: Editing

    /// Sets a field, unless the value is `nil`.
    package mutating func set(_ name: String, _ value: (some JSONWritable)?) {
        if let value { self[name] = value.encodedJSON }
    }

    /// Removes the fields with these names.
    package mutating func remove(_ names: [String]) { fields.removeAll { names.contains($0.name) } }

    /// Takes the fields of `changes`, and removes those that are `null` there.
    package mutating func merge(_ changes: JSONObject) {
        let changed = Dictionary(changes.fields.map { ($0.name, $0.value) }) { $1 }
        fields.removeAll { changed[$0.name] != nil }
        for (name, value) in changed.sorted(by: { $0.key < $1.key }) where value != Self.null {
            fields.append((name, value))
        }
    }
}

extension JSONObject: JSONWritable {
    package func write(into json: inout JSONWriter) {
        json.object { json in
            for (name, value) in fields {
                json.key(name)
                json.rawValue(value)
            }
        }
    }
}
