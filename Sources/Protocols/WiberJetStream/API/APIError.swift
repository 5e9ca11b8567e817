/// An error of the JetStream API, with the codes and the text of nats-server 2.15.
public struct APIError: Error, Equatable, Sendable {
    /// The HTTP-like status (`code`).
    public let status: UInt64
    /// The number on which clients branch (`err_code`).
    public let code: UInt64
    /// The text for people (`description`).
    public let text: String

    /// Creates an error.
    public init(_ status: UInt64, _ code: UInt64, _ text: String) {
        self.status = status
        self.code = code
        self.text = text
    }

    /// The request has conflicting or missing fields.
    public static let badRequest = APIError(400, 10_003, "bad request")
    /// No leader is known, or it did not answer in time.
    public static let unavailable =
        APIError(503, 10_008, "JetStream system temporarily unavailable")
    /// The consumer does not exist.
    public static let consumerNotFound = APIError(404, 10_014, "consumer not found")
    /// A memory limit of the node is reached.
    public static let insufficientResources = APIError(503, 10_023, "insufficient resources")
    /// The endpoint takes no payload.
    public static let payloadNotEmpty = APIError(400, 10_038, "expected an empty request payload")
    /// The stream in the subject differs from the one in the payload.
    public static let streamMismatch =
        APIError(400, 10_056, "stream name in subject does not match request")
    /// The stream does not exist.
    public static let streamNotFound = APIError(404, 10_059, "stream not found")
    /// Too many requests are in progress.
    public static let tooManyRequests = APIError(429, 10_167, "too many requests")
    /// The header `Nats-Required-Api-Level` asks for more than this version supports.
    public static let apiLevelRequired =
        APIError(412, 10_185, "JetStream minimum api level required")

    /// The payload is not valid JSON, or a field has the wrong type.
    public static func invalidJSON(_ reason: String) -> APIError {
        APIError(400, 10_025, "invalid JSON: \(reason)")
    }

    /// The request needs a feature that Wiber does not have.
    public static func unsupported(_ feature: String) -> APIError {
        APIError(400, 10_003, "Wiber does not support \(feature). See docs/compatibility.md.")
    }
}
