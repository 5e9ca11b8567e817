/// Bytes that the handler of a ``JobWorker`` returns as its job's result.
///
/// JSON is stored as it is, and other text as a JSON string. Bytes that are not UTF-8 become the
/// job's ``Queue/Job/Status/resultBytes``, and so does a text whose string would be too large.
/// Without any bytes, the job has no result.
public struct RawResult: Encodable, Sendable {
    /// The bytes.
    public var payload: Payload

    /// Wraps the bytes.
    public init(_ payload: Payload) { self.payload = payload }

    /// Encodes the bytes as text, which applies if they are only a part of the result.
    ///
    /// - Throws: ``WiberError/Code/coding`` if they are not UTF-8.
    public func encode(to encoder: any Encoder) throws {
        let text = payload.text
        guard text.utf8.elementsEqual(payload.bytes) else {
            throw WiberError(.coding, "Bytes that are not UTF-8 must be the whole result.")
        }
        try text.encode(to: encoder)
    }
}
