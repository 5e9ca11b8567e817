import WiberJSON

extension APIError {
    private typealias Fields = (status: UInt64, code: UInt64, text: String)

    private static let fields = FieldTable<Fields>(
        (0, 0, ""),
        [
            Field("code", \.status, .unsigned), Field("err_code", \.code, .unsigned),
            Field("description", \.text, .text),
        ]
    )

    private static let kind = FieldKind<APIError>(fields.type) { json in
        guard !json.takeNull() else { return nil }
        let error = try fields.read(from: &json)
        return APIError(error.status, error.code, error.text)
    } write: { error, json in
        json.object { fields.write((error.status, error.code, error.text), into: &$0) }
    }

    private static let response = FieldTable<APIError?>(
        nil,
        [Field("error", \.self, .optional(kind))]
    )

    /// Reads the error of a response, or returns `nil` if it reports success.
    ///
    /// A response that is not a JSON object gives ``invalidJSON(_:)``.
    public init?(response: [UInt8]) {
        do {
            guard let error = try Self.response.decode(response) else { return nil }
            self = error
        } catch {
            self = error
        }
    }
}
