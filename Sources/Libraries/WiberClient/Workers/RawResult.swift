/// Bytes that the handler of a ``JobWorker`` returns as its job's result.
///
/// JSON is stored as it is, and other bytes are stored as a JSON string of their text. Without any
/// bytes, the job has no result.
public struct RawResult: Encodable, Sendable {
    /// The bytes.
    public var payload: Payload

    /// Wraps the bytes.
    public init(_ payload: Payload) { self.payload = payload }

    /// Encodes the bytes as text, which applies if they are only a part of the result.
    public func encode(to encoder: any Encoder) throws { try payload.text.encode(to: encoder) }
}
