public import WiberBase
import WiberClientProtocols
import WiberConsumer

/// The special parts of the requests that a mirror or a source on nats-server sends
/// (docs/design/copies.md#copies-on-nats-server).
public struct Sourcing: Equatable, Sendable {
    /// The consumer that the request gets.
    public enum Kind: Sendable {
        /// An ephemeral consumer with the name in the request, as nats-server 2.12 and earlier ask.
        case ephemeral
        /// An ephemeral consumer whose name needs a suffix, because each request has the same one.
        case renamed
        /// A durable consumer with the ack policy `flow_control`, which each request resets.
        case durable
    }

    /// The start of the subjects on which a copy gets the responses of its origin.
    public static let replyStart = "$JSC.R."

    /// The field in which that header travels to the topic's leader.
    static let identityField = "wiber_stream_identity"

    /// The API level that a source requires for nothing but that header.
    static let identityLevel = "5"

    /// The consumer that the request gets.
    public let kind: Kind

    /// The identity of the stream from which the source has copied so far; empty if there is none.
    public let identity: ByteString

    /// Adapts the settings of a direct consumer to the stream's retention.
    init(
        _ fields: inout ConsumerFields,
        identity: ByteString,
        on stream: TopicConfiguration.Stream
    ) throws(APIError) {
        guard fields.plain.isPush else {
            throw APIError(400, 10_090, "consumer direct requires a push based consumer")
        }
        guard fields.durableName.isEmpty else {
            throw APIError(400, 10_091, "consumer direct requires an ephemeral consumer")
        }
        self.identity = identity
        let hasStableName = fields.isSourcing && !fields.plain.name.isEmpty
        guard stream.retentionPolicy != .limits else {
            let most = Int64(clamping: stream.consumerInactiveThreshold)
            if most > 0 { fields.inactiveThreshold = min(fields.inactiveThreshold, most) }
            kind = hasStableName ? .renamed : .ephemeral
            return
        }
        guard hasStableName else { throw .lossyCopy }
        kind = .durable
        (fields.durableName, fields.plain.ackPolicy) = (fields.plain.name, .flowControl)
        (fields.ackWait, fields.deliveriesMax, fields.inactiveThreshold) = (0, 0, 0)
    }

    /// Returns a payload that includes the headers' meaning, or `nil` if they have none.
    ///
    /// A client's headers do not travel to the topic's leader.
    public static func payload(
        of request: NATSPublish,
        to endpoint: Endpoint
    ) -> [UInt8]? {
        guard let headers = request.headers else { return nil }
        if endpoint == .flowControl {
            return NATSHeaders.value(of: .lastDeliveredSequence, in: headers).map { Array($0) }
        }
        guard endpoint == .consumerCreate, request.payload.first == UInt8(ascii: "{"),
            let identity = NATSHeaders.value(of: .topicIdentity, in: headers),
            NATSHeaders.value(of: .requiredLevel, in: headers)?
                .elementsEqual(identityLevel.utf8) == true,
            identity.count <= 64,
            identity.allSatisfy({ (48...122).contains($0) && $0 != UInt8(ascii: "\\") })
        else { return nil }
        let text = String(decoding: identity, as: UTF8.self)
        return Array(#"{"\#(identityField)":"\#(text)","#.utf8) + request.payload.dropFirst()
    }

    /// Returns the sequence in the payload of a flow control reply, if it has one.
    public static func lastStored(in payload: UnsafeRawBufferPointer) -> Sequence? {
        FlowControlSubject.parse(payload).map { Sequence($0) }
    }
}

extension APIError {
    fileprivate static let lossyCopy = APIError(
        400,
        10_003,
        "a mirror or a source without acknowledgements could lose the messages of a workqueue or"
            + " interest stream: upgrade its server to nats-server 2.14, or use limits retention"
    )
}
