import WiberAuth
import WiberBase
import WiberJetStream
import WiberSubject

/// The permissions of one restricted connection, with the replies that it may still send.
final class Permit {
    /// The size of the remembered reply subjects, beyond which the oldest are forgotten.
    private static let replyBytesMax = 4 << 20
    private static let replyOverhead = 128

    var permissions: Permissions
    private var replies: [[UInt8]: (count: Int, deadline: Instant)] = [:]
    /// The keys of `replies`, oldest first.
    private var order = RingBuffer<[UInt8]>()
    /// The memory that the reply subjects use, in bytes.
    private(set) var byteCount = 0

    init(_ permissions: Permissions) { self.permissions = permissions }

    /// Whether each message for the client must be checked or noted.
    var checksDeliveries: Bool {
        !permissions.subscribe.deny.isEmpty || permissions.responses != nil
    }

    /// Returns whether the client may publish to `subject`, which may use up a permitted reply.
    func admitPublish(to subject: UnsafeRawBufferPointer, at now: Instant) -> Bool {
        guard Subject.isValid(subject) else { return false }
        // A JetStream endpoint has several spellings, and a rule must hold for all of them.
        let api = JetStreamSubject(subject)
        let isAllowed =
            api?.canonical.withUnsafeBytes {
                permissions.mayPublish(to: $0) && !permissions.deniesPublish(to: subject)
            } ?? permissions.mayPublish(to: subject)
        if isAllowed { return true }
        // A requester must not be able to open the API to a responder.
        guard permissions.responses != nil, api?.endpoint != .restoreChunk,
            api?.endpoint.isReplySubject != false
        else { return false }
        let key = Array(subject)
        guard let reply = replies[key], reply.count > 0, now < reply.deadline else { return false }
        replies[key]?.count -= 1
        return true
    }

    /// Permits replies to a request that the client receives, if it has `allow_responses`.
    func didReceiveRequest(replyTo subject: UnsafeRawBufferPointer, at now: Instant) {
        guard let limits = permissions.responses else { return }
        while let oldest = order.first, let reply = replies[oldest],
            reply.count == 0 || reply.deadline <= now || byteCount > Self.replyBytesMax
        {
            order.popFirst()
            replies[oldest] = nil
            byteCount -= oldest.count + Self.replyOverhead
        }
        let key = Array(subject)
        if replies.updateValue((limits.count, now + limits.lifetime), forKey: key) == nil {
            order.append(key)
            byteCount += key.count + Self.replyOverhead
        }
    }
}
