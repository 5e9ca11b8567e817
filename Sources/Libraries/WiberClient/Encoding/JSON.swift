#if canImport(FoundationEssentials)
import FoundationEssentials
#else
import Foundation
#endif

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

    /// The size of the largest text that is parsed, which fits a message of 64 MiB in base64.
    private static let sizeMax = 96 << 20
    /// Decoding takes time in proportion to the number of values times their depth.
    private static let (valuesMax, depthMax) = (500_000, 32)

    /// Fails unless the bytes are one JSON object.
    init?(object bytes: some Collection<UInt8>) {
        guard bytes.count <= Self.sizeMax, Self.isWithinLimits(bytes),
            let value = try? JSONDecoder().decode(JSON.self, from: Data(bytes)),
            case .object = value
        else { return nil }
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

    private static func isWithinLimits(_ bytes: some Collection<UInt8>) -> Bool {
        var (values, depth, isInText, isEscaped) = (0, 0, false, false)
        for byte in bytes {
            switch Unicode.Scalar(byte) {
            case _ where isEscaped: isEscaped = false
            case "\"": isInText.toggle()
            case let letter where isInText: isEscaped = letter == "\\"
            case "[", "{": (values, depth) = (values + 1, depth + 1)
            case "]", "}": depth -= 1
            case ",": values += 1
            case _: continue
            }
            guard values <= valuesMax, depth <= depthMax else { return false }
        }
        return true
    }
}

extension JSON: Codable {
    init(from decoder: any Decoder) throws {
        let value = try decoder.singleValueContainer()
        // Each failed attempt only means that the value has another type.
        if value.decodeNil() {
            self = .null
        } else if let number = try? value.decode(Int128.self) {
            self = .integer(number)
        } else if let text = try? value.decode(String.self) {
            self = .text(text)
        } else if let flag = try? value.decode(Bool.self) {
            self = .flag(flag)
        } else if let number = try? value.decode(Double.self) {
            self = .real(number)
        } else if (try? decoder.unkeyedContainer()) != nil {
            self = .array(try value.decode([JSON].self))
        } else {
            self = .object(try value.decode([String: JSON].self))
        }
    }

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
