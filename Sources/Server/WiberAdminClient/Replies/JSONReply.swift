package import Foundation

/// A JSON document from a server.
package protocol JSONReply: Decodable, Sendable {
    /// How keys become property names; by default, `meta_leader` becomes `metaLeader`.
    static var keys: JSONDecoder.KeyDecodingStrategy { get }
}

extension JSONReply {
    package static var keys: JSONDecoder.KeyDecodingStrategy { .convertFromSnakeCase }

    /// Decodes the document, and ignores unknown fields.
    ///
    /// - Throws: ``ClientError/unexpected(_:)``
    package init(json: String) throws {
        let decoder = JSONDecoder()
        decoder.keyDecodingStrategy = Self.keys
        guard let value = try? decoder.decode(Self.self, from: Data(json.utf8)) else {
            throw ClientError.unexpected(json)
        }
        self = value
    }
}

extension Array: JSONReply where Element: JSONReply {}

/// Encodes the body of a request or the output of a command, with sorted keys.
///
/// A value that JSON cannot represent becomes `null`.
package func encodeJSON(_ value: Any) -> String {
    let options: JSONSerialization.WritingOptions = [
        .sortedKeys, .withoutEscapingSlashes, .fragmentsAllowed,
    ]
    let data = try? JSONSerialization.data(withJSONObject: value, options: options)
    return data.map { String(decoding: $0, as: UTF8.self) } ?? "null"
}
