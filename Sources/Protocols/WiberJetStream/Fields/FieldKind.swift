public import WiberBase
public import WiberJSON

/// The JSON form of one type of value.
public struct FieldKind<Value: Equatable & Sendable>: Sendable {
    private(set) var type: FieldType
    /// Reads a value, or returns `nil` for `null`; throws a `JSONError` or an ``APIError``.
    let read: @Sendable (inout JSONReader) throws -> Value?
    let write: @Sendable (Value, inout JSONWriter) -> Void
    private(set) var destinations: @Sendable (Value) -> [Destination] = { _ in [] }

    /// Creates a kind; `read` returns `nil` for `null`, and may throw an ``APIError``.
    public init(
        _ type: FieldType,
        read: @escaping @Sendable (inout JSONReader) throws -> Value?,
        write: @escaping @Sendable (Value, inout JSONWriter) -> Void
    ) {
        self.type = type
        self.read = read
        self.write = write
    }

    /// Declares places to which the node sends because of a value, besides those of its parts.
    public func sending(to more: @escaping @Sendable (Value) -> [Destination]) -> Self {
        var kind = self
        kind.destinations = { [destinations] in destinations($0) + more($0) }
        return kind
    }

    /// Gives the type a name in the OpenAPI document.
    func named(_ name: String) -> Self {
        var kind = self
        kind.type = .named(name, type)
        return kind
    }

    /// One of several words.
    ///
    /// If two words have the same value, the first is written.
    public static func choice(_ words: KeyValuePairs<String, Value>) -> Self {
        choice(among: words.map { (text: $0.key, value: $0.value) })
    }

    static func choice(among words: [(text: String, value: Value)]) -> Self {
        Self(.choice(words.map(\.text))) { json in
            guard let text = try json.text() else { return nil }
            guard let word = words.first(where: { $0.text == text }) else {
                let known = words.map { "\"\($0.text)\"" }.joined(separator: ", ")
                throw json.error("one of \(known)")
            }
            return word.value
        } write: { value, json in
            json.string(words.first { $0.value == value }?.text ?? "")
        }
    }

    /// An object with the fields of a table.
    public static func object(_ table: FieldTable<Value>) -> Self {
        Self(table.type) { json in
            json.takeNull() ? nil : try table.read(from: &json)
        } write: { value, json in
            json.object { table.write(value, into: &$0) }
        }
        .sending { table.destinations(in: $0) }
    }

    /// An array, none of whose elements may be `null`.
    public static func list<Element>(_ element: FieldKind<Element>) -> Self
    where Value == [Element] {
        Self(.list(element.type)) { json in
            guard !json.takeNull() else { return nil }
            guard try json.openArray() else { return [] }
            var elements: [Element] = []
            repeat {
                guard let value = try element.read(&json) else { throw json.error("a value") }
                elements.append(value)
            } while try json.nextElement()
            return elements
        } write: { elements, json in
            json.array(elements) { element.write($1, &$0) }
        }
        .sending { $0.flatMap(element.destinations) }
    }

    /// A value whose absence differs from its empty form.
    public static func optional<Wrapped>(_ wrapped: FieldKind<Wrapped>) -> Self
    where Value == Wrapped? {
        Self(.nullable(wrapped.type)) { json in
            .some(try wrapped.read(&json))
        } write: { value, json in
            if let value { wrapped.write(value, &json) } else { json.null() }
        }
        .sending { $0.map(wrapped.destinations) ?? [] }
    }
}

extension FieldKind where Value == Bool {
    /// `true` or `false`.
    public static var flag: Self { Self(.flag, read: { try $0.flag() }, write: { $1.flag($0) }) }
}

extension FieldKind where Value == String {
    /// A string.
    public static var text: Self { Self(.text, read: { try $0.text() }, write: { $1.string($0) }) }
}

extension FieldKind where Value == ByteString {
    /// A name, a subject or a key.
    ///
    /// Invalid UTF-8 is refused, because repairing it would make different names equal.
    public static var text: Self {
        Self(.text) { json in
            try json.byteString().map { try checked($0, json) }
        } write: { text, json in
            json.string(text)
        }
    }

    fileprivate static func checked(_ text: ByteString, _ json: JSONReader) throws -> ByteString {
        guard text.isValidUTF8 else { throw json.error("valid UTF-8") }
        return text
    }
}

extension FieldKind where Value == Int64 {
    /// A number or a duration in nanoseconds, for rules that depend on its sign.
    public static var signed: Self {
        Self(.integer, read: { try $0.integer() }, write: { $1.number(signed: $0) })
    }
}

extension FieldKind where Value == UInt64 {
    /// A number that is not negative.
    public static var unsigned: Self {
        Self(.unsigned, read: { try $0.unsigned() }, write: { $1.number($0) })
    }

    /// A limit that is 0 if there is none, which JSON gives as -1 or any number below 1.
    public static var limit: Self {
        Self(.integer) { json in
            try json.integer().map { UInt64(clamping: $0) }
        } write: { limit, json in
            json.number(signed: limit == 0 ? -1 : Int64(clamping: limit))
        }
    }

    /// Nanoseconds, from 0 to `Int64.max`.
    public static var duration: Self {
        Self(.unsigned) { json in
            guard let duration = try json.integer() else { return nil }
            guard duration >= 0 else { throw json.error("a duration that is not negative") }
            return UInt64(duration)
        } write: { duration, json in
            json.number(signed: Int64(clamping: duration))
        }
    }
}

extension FieldKind where Value == Timestamp {
    /// An RFC 3339 time, in which 0 stands for Go's zero time and for all times up to 1970.
    public static var time: Self {
        Self(.text) { json in
            guard let text = try json.text() else { return nil }
            guard let time = Timestamp(clampingRFC3339: text) else {
                throw json.error("an RFC 3339 time")
            }
            return time
        } write: { time, json in
            time.apiBytes.withUnsafeBytes { json.string($0) }
        }
    }
}

extension FieldKind where Value == [ByteString: ByteString] {
    /// An object of strings, which is written in the order of its keys.
    public static var textMap: Self {
        Self(.map(.text)) { json in
            guard !json.takeNull() else { return nil }
            var map: [ByteString: ByteString] = [:]
            guard try json.openObject() else { return map }
            repeat {
                let key = try FieldKind<ByteString>.checked(json.byteName(), json)
                map[key] = try FieldKind<ByteString>.text.read(&json) ?? ""
            } while try json.nextField()
            return map
        } write: { map, json in
            json.object { json in
                for (key, text) in map.sorted(by: { $0.key < $1.key }) {
                    json.field(key.text, text)
                }
            }
        }
    }
}

extension Timestamp {
    /// The time as Go writes it: without trailing zeros, and Go's zero time for 0.
    public var apiText: String { String(decoding: apiBytes, as: UTF8.self) }

    fileprivate var apiBytes: [UInt8] {
        guard rawValue > 0 else { return Array("0001-01-01T00:00:00Z".utf8) }
        var text: [UInt8] = []
        appendRFC3339(to: &text)
        text.removeLast()
        while text.last == UInt8(ascii: "0") { text.removeLast() }
        if text.last == UInt8(ascii: ".") { text.removeLast() }
        text.append(UInt8(ascii: "Z"))
        return text
    }
}
