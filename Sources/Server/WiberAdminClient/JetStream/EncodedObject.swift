package import WiberBase
import WiberJSON

/// A JSON object whose values stay encoded, so that they can be passed on without change.
package struct EncodedObject: Sendable {
    /// The object's text.
    package let bytes: [UInt8]
    /// The names and the encoded values, in their original order.
    package let fields: [(name: String, value: [UInt8])]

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
        self.bytes = bytes
        self.fields = fields
    }

    /// The encoded value of a field; `nil` if the field is missing.
    package subscript(name: String) -> [UInt8]? { fields.last { $0.name == name }?.value }

    /// A field's value, if it is a string.
    package func text(_ name: String) -> String? { Self.read(self[name]) { try $0.text() } }

    /// A field's value, if it is a whole number that is not negative.
    package func number(_ name: String) -> UInt64? { Self.read(self[name]) { try $0.unsigned() } }

    /// A field's value, if it is a Boolean.
    package func flag(_ name: String) -> Bool? { Self.read(self[name]) { try $0.flag() } }

    /// A field's value, if it is an object.
    package func object(_ name: String) -> EncodedObject? { self[name].flatMap(EncodedObject.init) }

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
}
