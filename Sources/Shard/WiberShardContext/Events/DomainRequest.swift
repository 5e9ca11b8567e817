public import WiberBase
import WiberPeerProtocol

/// Requests to one endpoint of a JetStream domain, which the shard sends at once (decision 80).
///
/// The outcome is `.message` with a list of responses, which may lack some. It is `.refused` if
/// nothing subscribes to the domain's API.
public struct DomainRequest: Sendable {
    /// The response to one payload.
    public struct Response: Equatable, Sendable {
        /// The position of the payload.
        public var index: Int

        /// The body of the response.
        public var payload: [UInt8]
    }

    /// The account in which the requests are published.
    public var account: AccountName

    /// The topic that copies from the stream.
    public var copy: GroupID

    /// The name of the domain.
    public var domain: String

    /// The name of the stream, which is the last token of the subject.
    public var stream: String

    /// The part of the subject between the API's prefix and the stream, such as `STREAM.INFO`.
    public var endpoint: String

    /// The payload of each request.
    public var payloads: [[UInt8]] = []

    /// The time to wait for the next response, in seconds.
    public var patience = 5

    /// Creates an empty list of requests about the stream that `read` names.
    public init(_ endpoint: String, for read: RemoteRead) {
        (account, copy) = (read.account, read.request.copy)
        (domain, stream) = (read.remote, read.stream)
        self.endpoint = endpoint
    }

    /// Adds a response to a list, as a 32-bit index, a 32-bit length and the payload.
    public static func append(
        response: UnsafeRawBufferPointer,
        index: Int,
        to list: inout [UInt8]
    ) {
        list.appendInteger(UInt32(truncatingIfNeeded: index))
        list.appendInteger(UInt32(truncatingIfNeeded: response.count))
        list.append(contentsOf: response)
    }

    /// Returns the responses in a list, in the order of their arrival.
    public static func responses(in list: [UInt8]) -> [Response] {
        list.withUnsafeBytes { bytes in
            var (reader, responses) = (ByteReader(bytes), [Response]())
            while let index = try? reader.integer(UInt32.self),
                let length = try? reader.integer(UInt32.self),
                let payload = try? reader.slice(Int(length))
            {
                responses.append(Response(index: Int(index), payload: Array(payload)))
            }
            return responses
        }
    }
}
