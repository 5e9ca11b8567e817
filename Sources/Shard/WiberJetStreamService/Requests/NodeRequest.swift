package import WiberBase
package import WiberJetStream

/// A request that the ``Requester`` sends for a caller on this node.
package struct NodeRequest {
    /// The end of a request.
    package enum Outcome {
        /// A response, an error or a status.
        case reply(JetStreamReply)
        /// This node has ended the request, because too many wait or its topic is gone.
        case refused(APIError)
        /// No reply has come in time, and a change may still take effect if it `wasSent`.
        case silence(wasSent: Bool)

        /// The successful response of an endpoint that replies with JSON.
        package var response: Result<[UInt8], APIError> {
            switch self {
            case .refused(let error): return .failure(error)
            case .silence: return .failure(.unavailable)
            case .reply(let reply):
                if let status = reply.status {
                    return .failure(APIError(status.code, 0, status.text))
                }
                return APIError(response: reply.payload).map { .failure($0) }
                    ?? .success(reply.payload)
            }
        }
    }

    /// The size of the longest reply that can be ``APIError/unavailable``.
    private static let refusalBytesMax: Int = 512

    package let subject: [UInt8]
    package let payload: [UInt8]
    package let account: AccountName
    /// The events after which the request is sent again; at first, those of its endpoint.
    package var repetition: Endpoint.Repetition
    /// The time after which the request ends without a reply; `nil` if only its caller gives up.
    package var patience: Instant.Span?
    /// The place in ``subject`` of the topic whose leader answers; `nil` if that is in another account.
    package var topic: Range<Int>?
    /// Tells whether a reply only asks for another try, in place of the usual rule.
    ///
    /// It runs in the middle of routing, and so must call no other component.
    package var isTemporary: ((JetStreamReply) -> Bool)?
    /// Takes a reply in the middle of routing, and returns `true` if further ones will follow.
    package var takePart: ((JetStreamReply) -> Bool)?
    /// Whether the response goes straight to this node, which only one with JSON can.
    var isDirect: Bool = false
    /// The time until which the leader may hold the request.
    var heldUntil: Instant = .zero
    let endpoint: Endpoint?

    package init(
        _ subject: [UInt8],
        _ payload: [UInt8],
        in account: AccountName,
        patience: Instant.Span?
    ) {
        self.subject = subject
        self.payload = payload
        self.account = account
        self.patience = patience
        let parsed: (endpoint: Endpoint, topic: Range<Int>)? = subject.withUnsafeBytes { bytes in
            guard let parts = JetStreamSubject(bytes), let start = bytes.baseAddress else {
                return nil
            }
            let offset: Int = (parts.stream.baseAddress ?? start) - start
            return (parts.endpoint, offset..<(offset + parts.stream.count))
        }
        endpoint = parsed?.endpoint
        topic = parsed?.topic
        repetition = parsed?.endpoint.row.repetition ?? .never
    }

    /// Whether only the reply to the newest copy counts, so that no copy starts after the response.
    var awaitsNewestCopy: Bool { repetition == .afterElection && endpoint?.kind != .read }

    /// Whether a reply says that no leader has answered a request that may be repeated.
    func isWorthRepeating(after reply: JetStreamReply) -> Bool {
        // The reply to a direct get is a stored payload, which may look like any error.
        repetition != .never && endpoint != .directGet
            && reply.payload.count <= Self.refusalBytesMax
            && APIError(response: reply.payload)?.code == APIError.unavailable.code
    }
}
