package import WiberJSON

extension JSONObject: Document, CustomSchema {
    package static var schema: Schema { .map(.any) }

    package init(from decoder: any Decoder) throws {
        let values = try decoder.singleValueContainer().decode([String: JSONValue].self)
        self.init(fields: values.sorted { $0.key < $1.key }.map { ($0.key, $0.value.json) })
    }

    package func encode(to encoder: any Encoder) throws {
        try JSONValue(json: bytes).encode(to: encoder)
    }
}

/// A field of a document that can have any type.
package enum JSONValue: Document, CustomSchema, Equatable {
    case null
    case flag(Bool)
    case signed(Int64)
    case unsigned(UInt64)
    case fraction(Double)
    case text(String)
    case list([JSONValue])
    case object([String: JSONValue])

    package static let schema = Schema.any

    package init(from decoder: any Decoder) throws {
        let value = try decoder.singleValueContainer()
        if value.decodeNil() {
            self = .null
        } else if let text = try? value.decode(String.self) {
            self = .text(text)
        } else if let flag = try? value.decode(Bool.self) {
            self = .flag(flag)
        } else if let unsigned = try? value.decode(UInt64.self) {
            self = .unsigned(unsigned)
        } else if let signed = try? value.decode(Int64.self) {
            self = .signed(signed)
        } else if let fraction = try? value.decode(Double.self) {
            self = .fraction(fraction)
        } else if let list = try? value.decode([JSONValue].self) {
            self = .list(list)
        } else {
            self = .object(try value.decode([String: JSONValue].self))
        }
    }

    package func encode(to encoder: any Encoder) throws {
        var container = encoder.singleValueContainer()
        switch self {
        case .null: try container.encodeNil()
        case .flag(let value): try container.encode(value)
        case .signed(let value): try container.encode(value)
        case .unsigned(let value): try container.encode(value)
        case .fraction(let value): try container.encode(value)
        case .text(let value): try container.encode(value)
        case .list(let value): try container.encode(value)
        case .object(let value): try container.encode(value)
        }
    }
}
