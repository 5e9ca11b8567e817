import WiberBase
import WiberBroker

/// A copy of a client's request that waits for a later turn.
struct StoredRequest {
    let subject: [UInt8]
    let reply: [UInt8]?
    let payload: [UInt8]
    var deniedPatterns: [UInt8]?
    var fence: [UInt8]?
    var role: LeaderRequest.Role?
    var worker: [UInt8]?

    /// An estimate of the memory that the request uses, in bytes.
    var byteCount: Int {
        256 + subject.count + (reply?.count ?? 0) + payload.count + (deniedPatterns?.count ?? 0)
            + (worker?.count ?? 0)
    }

    /// Lends the request to `body` in the form in which it arrived.
    func withMessage<Value>(_ body: (NATSPublish) -> Value) -> Value {
        subject.withUnsafeBytes { subject in
            (reply ?? []).withUnsafeBytes { reply in
                payload.withUnsafeBytes { payload in
                    let reply = self.reply == nil ? nil : reply
                    return body(NATSPublish(subject: subject, reply: reply, payload: payload))
                }
            }
        }
    }

    /// Lends the request to `body` in the form in which the leader gets it.
    func withRequest(_ body: (LeaderRequest) -> Void) {
        withMessage { message in
            (deniedPatterns ?? []).withUnsafeBytes { denied in
                (fence ?? []).withUnsafeBytes { fence in
                    let patterns = deniedPatterns == nil ? nil : denied
                    var request = LeaderRequest(message, deniedPatterns: patterns)
                    if self.fence != nil { request.fence = fence }
                    request.role = role
                    guard let worker else { return body(request) }
                    worker.withUnsafeBytes {
                        request.worker = $0
                        body(request)
                    }
                }
            }
        }
    }
}

extension StoredRequest {
    init(_ request: LeaderRequest) {
        self.init(
            subject: Array(request.subject),
            reply: request.reply.map { Array($0) },
            payload: Array(request.payload),
            deniedPatterns: request.deniedPatterns.map { Array($0) },
            fence: request.fence.map { Array($0) },
            role: request.role,
            worker: request.worker.map { Array($0) }
        )
    }
}
