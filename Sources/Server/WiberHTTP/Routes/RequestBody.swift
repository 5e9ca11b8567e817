import Foundation

/// A JSON request body with a fixed set of allowed keys.
protocol RequestBody: Decodable {
    static var keys: [String] { get }
}

/// The keys of any JSON object.
struct BodyFields: Decodable {
    /// All keys, sorted.
    let names: [String]
    /// The keys whose value is `null`.
    let nulls: [String]

    private struct Key: CodingKey {
        let stringValue: String
        var intValue: Int? { nil }
        init(stringValue: String) { self.stringValue = stringValue }
        init?(intValue: Int) { nil }
    }

    init(from decoder: any Decoder) throws {
        let container = try decoder.container(keyedBy: Key.self)
        let keys = container.allKeys.sorted { $0.stringValue < $1.stringValue }
        names = keys.map(\.stringValue)
        nulls = try keys.filter { try container.decodeNil(forKey: $0) }.map(\.stringValue)
    }
}

extension Data {
    /// Whether a JSON text has no more values than the headers of a stored message can have.
    ///
    /// A decoder needs seconds, and many times the text's size, for millions of short values.
    var hasFewJSONValues: Bool {
        withUnsafeBytes { bytes in
            var (count, isInString, isEscaped) = (0, false, false)
            for byte in bytes {
                if isInString {
                    isInString = isEscaped || byte != UInt8(ascii: "\"")
                    isEscaped = !isEscaped && byte == UInt8(ascii: "\\")
                } else if byte == UInt8(ascii: "\"") {
                    isInString = true
                } else if byte == UInt8(ascii: ",") || byte == UInt8(ascii: "[") {
                    count += 1
                }
            }
            return count <= 1 << 15
        }
    }
}
