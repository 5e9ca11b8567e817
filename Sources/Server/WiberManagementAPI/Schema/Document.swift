import Foundation
import WiberBase

/// A JSON document: a request, a reply or the output of a command.
///
/// The property `metaLeader` has the key `meta_leader`, so a document needs no `CodingKeys`. Its
/// schema follows from its properties, and an optional one may be missing.
package protocol Document: Codable, Sendable {}

extension Document {
    /// Decodes the document, and ignores unknown fields.
    ///
    /// - Throws: ``APIFailure`` with the code `BAD_REPLY`.
    package init(json: [UInt8]) throws(APIFailure) {
        let decoder = JSONDecoder()
        decoder.keyDecodingStrategy = .convertFromSnakeCase
        guard let value = try? decoder.decode(Self.self, from: Data(json)) else {
            let start = String(decoding: json.prefix(200), as: UTF8.self)
            throw APIFailure(.badReply, "Unexpected reply from the server: '\(start)'.")
        }
        self = value
    }

    /// Decodes the document from a text.
    package init(json: String) throws(APIFailure) { try self.init(json: Array(json.utf8)) }

    /// The document's text, with sorted keys.
    package var json: [UInt8] {
        let encoder = JSONEncoder()
        encoder.keyEncodingStrategy = .convertToSnakeCase
        encoder.outputFormatting = [.sortedKeys, .withoutEscapingSlashes]
        // Nothing but such a number could make the encoder fail.
        encoder.nonConformingFloatEncodingStrategy = .convertToString(
            positiveInfinity: "Infinity",
            negativeInfinity: "-Infinity",
            nan: "NaN"
        )
        return Array((try? encoder.encode(self)) ?? Data("null".utf8))
    }
}

extension Array: Document where Element: Document {}

/// The body of a request, in which unknown fields are errors.
package protocol RequestDocument: Document {
    /// A valid body, for error messages and for the OpenAPI document.
    static var example: String { get }
    /// Whether `null` is a valid value of a field; by default it is not.
    static var allowsNull: Bool { get }
    /// Whether unknown and null fields are also errors in nested objects; by default they are not.
    static var checksNestedFields: Bool { get }

    /// Refuses values that the types of the fields allow, or a query beside the body.
    func validate(hasQuery: Bool) throws(APIFailure)
}

extension RequestDocument {
    package static var allowsNull: Bool { false }
    package static var checksNestedFields: Bool { false }

    package func validate(hasQuery: Bool) throws(APIFailure) {}
}

/// The body `{}`.
package struct EmptyRequest: RequestDocument {
    package static let example = "{}"

    package init() {}
}

/// The reply to a change that has succeeded.
package struct Done: Document {
    private var status = "done"

    package init() {}
}

/// Stands for the body of a request or a response that has none.
package struct NoBody: CustomSchema, Sendable {
    package static let schema = Schema.nothing
}

/// Stands for a body that is not JSON, such as a file or an event stream.
package struct RawBody: CustomSchema, Sendable {
    package static let schema = Schema.bytes
}

/// A field that is written as `null` when it has no value, instead of being left out.
@propertyWrapper
package struct Nullable<Value: Codable & Sendable>: Codable, Sendable, CustomSchema {
    package static var schema: Schema { .nullable(Schema(Value.self)) }

    package var wrappedValue: Value?

    package init(wrappedValue: Value?) { self.wrappedValue = wrappedValue }

    package init(from decoder: any Decoder) throws { wrappedValue = try Value?(from: decoder) }

    package func encode(to encoder: any Encoder) throws { try wrappedValue.encode(to: encoder) }
}

extension Nullable: Equatable where Value: Equatable {}

extension KeyedDecodingContainer {
    /// Takes a missing field for `null`, because a node of another release may leave it out.
    func decode<Value>(_: Nullable<Value>.Type, forKey key: Key) throws -> Nullable<Value> {
        do {
            return Nullable(wrappedValue: try decode(Value?.self, forKey: key))
        } catch DecodingError.keyNotFound where !contains(key) {
            return Nullable(wrappedValue: nil)
        }
    }
}

extension String {
    /// The text as one segment of a URL's path, or as a value in its query.
    package var inURL: String {
        let allowed = CharacterSet.alphanumerics.union(CharacterSet(charactersIn: "-_."))
        return addingPercentEncoding(withAllowedCharacters: allowed) ?? ""
    }
}

extension Dictionary: Document where Key == String, Value: Document {}

extension String: Document {}

extension Int: Document {}
