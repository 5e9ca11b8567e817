import WiberJSON

/// The fields of a JSON object under edit, whose values stay encoded.
package struct JSONFields: Sendable {
    private static let null = Array("null".utf8)

    private var values: [String: [UInt8]]

    /// Takes the fields of an object; `nil` stands for an empty one.
    package init(_ object: EncodedObject? = nil) {
        values = Dictionary((object?.fields ?? []).map { ($0.name, $0.value) }) { $1 }
    }

    /// The names of the fields, sorted.
    package var names: [String] { values.keys.sorted() }

    /// The object's text.
    package var bytes: [UInt8] {
        var json = JSONWriter()
        json.object { json in
            for name in names {
                json.key(name)
                json.rawValue(values[name] ?? Self.null)
            }
        }
        return json.bytes
    }

    /// The encoded value of a field; `nil` if the field is missing.
    package subscript(name: String) -> [UInt8]? {
        get { values[name] }
        set { values[name] = newValue }
    }

    /// Sets a field to any value that ``encodeJSON(_:)`` accepts, unless the value is `nil`.
    package mutating func set(_ name: String, _ value: Any?) {
        if let value { values[name] = Array(encodeJSON(value).utf8) }
    }

    /// Takes the fields of `changes`, and removes those that are `null` there.
    package mutating func merge(_ changes: JSONFields) {
        for (name, value) in changes.values { values[name] = value == Self.null ? nil : value }
    }
}
