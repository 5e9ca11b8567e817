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
