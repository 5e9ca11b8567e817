/// A JSON value of the server's API.
///
/// Settings stay in this form, so an update keeps the fields that this library does not know. A
/// missing field and a value of the wrong type both read as `nil`.
enum JSON: Sendable, Equatable {
    case null
    case flag(Bool)
    case integer(Int128)
    case real(Double)
    case text(String)
    case array([JSON])
    case object([String: JSON])

    /// Fails unless the bytes are one JSON object within the limits of ``JSONParser``.
    init?(object bytes: some Collection<UInt8>) {
        guard let value = JSONParser.parse(Array(bytes)), case .object = value else { return nil }
        self = value
    }

    init(_ flag: Bool?) { self = flag.map(JSON.flag) ?? .null }
    init(_ text: String?) { self = text.map(JSON.text) ?? .null }
    init(_ number: Int?) { self = number.map { .integer(Int128($0)) } ?? .null }
    init(_ number: UInt64?) { self = number.map { .integer(Int128($0)) } ?? .null }
    init(_ time: UnixTime?) { self.init(time?.description) }
    /// Writes nanoseconds.
    init(_ time: Duration?) { self = time.map { .integer(Int128($0.wholeNanoseconds)) } ?? .null }
    /// Writes `null` for an empty list, which leaves the field out.
    init(_ texts: [String]) { self = texts.isEmpty ? .null : .array(texts.map(JSON.text)) }

    /// A field of an object; setting it to `null` removes it.
    subscript(name: String) -> JSON {
        get { fields[name] ?? .null }
        set {
            var fields = fields
            fields[name] = newValue == .null ? nil : newValue
            self = .object(fields)
        }
    }

    var flag: Bool? { if case .flag(let flag) = self { flag } else { nil } }
    var text: String? { if case .text(let text) = self { text } else { nil } }
    var elements: [JSON] { if case .array(let elements) = self { elements } else { [] } }
    var fields: [String: JSON] { if case .object(let fields) = self { fields } else { [:] } }
    /// A whole number that is not negative.
    var number: UInt64? {
        if case .integer(let value) = self { UInt64(exactly: value) } else { nil }
    }
    /// A whole number that is not negative.
    var count: Int? { number.map { Int(clamping: $0) } }
    /// A limit, which the API turns off with 0 or -1.
    var limit: Int? { count == 0 ? nil : count }
    /// A number of nanoseconds, which the API turns off with 0.
    var duration: Duration? { limit.map(Duration.nanoseconds) }
    var time: UnixTime? { text.flatMap(UnixTime.init(rfc3339:)) }
    var texts: [String] { elements.compactMap(\.text) }

    func payload() throws -> Payload { try .json(self) }
}

extension JSON: Encodable {
    func encode(to encoder: any Encoder) throws {
        var value = encoder.singleValueContainer()
        switch self {
        case .null: try value.encodeNil()
        case .flag(let flag): try value.encode(flag)
        case .integer(let number): try value.encode(number)
        case .real(let number): try value.encode(number)
        case .text(let text): try value.encode(text)
        case .array(let elements): try value.encode(elements)
        case .object(let fields): try value.encode(fields)
        }
    }
}

extension JSON: ExpressibleByDictionaryLiteral, ExpressibleByStringLiteral,
    ExpressibleByIntegerLiteral, ExpressibleByBooleanLiteral
{
    /// Leaves out the fields that are `null`.
    init(dictionaryLiteral fields: (String, JSON)...) {
        self = .object(Dictionary(fields.filter { $0.1 != .null }) { $1 })
    }

    init(stringLiteral text: String) { self = .text(text) }
    init(integerLiteral number: Int) { self = .integer(Int128(number)) }
    init(booleanLiteral flag: Bool) { self = .flag(flag) }
}
