#if canImport(FoundationEssentials)
import FoundationEssentials
#else
import Foundation
#endif

/// The body of a message: any bytes, with helpers for text and JSON.
///
/// A string literal is a payload, so `client.publish("greet", "hello")` works as it is.
public struct Payload: Sendable, Hashable, ExpressibleByStringInterpolation, CustomStringConvertible
{
    /// The bytes.
    public var bytes: [UInt8]

    /// Creates a payload from bytes, by default none.
    public init(_ bytes: [UInt8] = []) { self.bytes = bytes }

    /// Creates a payload by copying bytes, such as those of a `Data`.
    public init(_ bytes: some Sequence<UInt8>) { self.bytes = Array(bytes) }

    /// Creates a payload from text, in UTF-8.
    public init(_ text: String) { bytes = Array(text.utf8) }

    /// Creates a payload from a literal, in UTF-8.
    public init(stringLiteral text: String) { self.init(text) }

    /// Encodes a value as JSON, with sorted keys and with dates in RFC 3339.
    ///
    /// - Throws: ``WiberError/Code/coding``
    public static func json(_ value: some Encodable) throws -> Payload {
        let encoder = JSONEncoder()
        encoder.outputFormatting = [.sortedKeys, .withoutEscapingSlashes]
        encoder.dateEncodingStrategy = .custom { date, encoder in
            try date.formatted(Date.ISO8601FormatStyle(includingFractionalSeconds: true))
                .encode(to: encoder)
        }
        do {
            return Payload(try encoder.encode(value))
        } catch {
            throw WiberError(.coding, "Cannot encode \(type(of: value)): \(error)", cause: error)
        }
    }

    /// The bytes as UTF-8 text, in which U+FFFD replaces invalid bytes.
    public var text: String { String(decoding: bytes, as: UTF8.self) }

    /// The same as ``text``.
    public var description: String { text }

    /// Decodes the payload as JSON, with dates in RFC 3339.
    ///
    /// - Throws: ``WiberError/Code/coding``
    public func decode<Value: Decodable>(_ type: Value.Type = Value.self) throws -> Value {
        let decoder = JSONDecoder()
        decoder.dateDecodingStrategy = .iso8601
        do {
            return try decoder.decode(type, from: Data(bytes))
        } catch {
            throw WiberError(.coding, "Cannot decode \(type): \(error)", cause: error)
        }
    }
}
