public import WiberJSON

/// The JSON envelope of the API's responses.
public enum APIResponse {
    /// The API level that Wiber reports, from which clients decide which features to use.
    public static let level: UInt64 = 4

    /// Encodes a response whose fields `body` writes.
    public static func success(_ endpoint: Endpoint?, _ body: (inout JSONWriter) -> Void) -> [UInt8]
    {
        var json = JSONWriter()
        json.object { json in
            if let type = endpoint?.row.response, !type.isEmpty {
                json.field("type", "io.nats.jetstream.api.v1.\(type)_response")
            }
            body(&json)
        }
        return json.bytes
    }

    /// Encodes an error; `endpoint` is `nil` if the subject addresses none.
    public static func failure(_ endpoint: Endpoint?, _ error: APIError) -> [UInt8] {
        success(endpoint) { json in
            json.object("error") { json in
                json.field("code", error.status)
                json.field("err_code", error.code)
                json.field("description", error.text)
            }
        }
    }
}
