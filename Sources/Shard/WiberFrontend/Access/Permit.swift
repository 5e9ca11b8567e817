import WiberAuth
import WiberBase
import WiberJetStream
import WiberSubject

/// The permissions of one restricted connection, with the replies that it may still send.
final class Permit {
    /// The size of the remembered reply subjects, beyond which the oldest are forgotten.
    private static let replyBytesMax = 4 << 20
    private static let replyOverhead = 128
    /// The number of rules from which a check is worth remembering, or must look at the meter.
    private static let manyRules = 16

    var permissions: Permissions { didSet { narrowed = [] } }
    /// Whether a leaf's `allow` rules skip mappings and the shown subject, as on nats-server.
    var hasNATSLeafRules = false
    /// The rules for the last subjects, because one message may match many subscriptions.
    private var narrowed: [(subject: [UInt8], permissions: Permissions)] = []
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

    /// Whether a check of a publish compares many rules.
    var hasManyRules: Bool {
        permissions.publish.deny.count + (permissions.publish.allow?.count ?? 0) > Self.manyRules
    }

    /// Returns the permissions that decide whether the client gets a message on `subject`.
    func permissions(toReceive subject: UnsafeRawBufferPointer) -> Permissions {
        guard permissions.subscribeRuleCount > Self.manyRules else { return permissions }
        if let known = narrowed.first(where: { $0.subject.withUnsafeBytes(subject.isEqual) }) {
            return known.permissions
        }
        // A delivery has two subjects.
        narrowed =
            narrowed.suffix(1) + [(Array(subject), permissions.narrowed(toReceiving: subject))]
        return narrowed[narrowed.count - 1].permissions
    }

    /// Whether a message on `subject` must be kept from a subscription in `queue`.
    func denies(_ subject: UnsafeRawBufferPointer, queue: [UInt8]?) -> Bool {
        permissions(toReceive: subject).denies(subject, queue: queue)
    }

    /// Returns whether another server may publish to a subject, as it has `spelled` it.
    ///
    /// The server applies the same rules, and knows no mappings. So the rules must permit both the
    /// subject that it has sent and the one on which this node acts.
    func admitPublish(
        ofServer spelled: UnsafeRawBufferPointer,
        mappedTo subject: UnsafeRawBufferPointer,
        at now: Instant
    ) -> Bool {
        let checked = hasNATSLeafRules ? spelled : subject
        guard permitsServer(toUse: spelled) else {
            return permissions.responses != nil && admitPublish(to: checked, at: now)
        }
        guard checked.isEqual(to: spelled) || permitsServer(toUse: checked) else { return false }
        guard !permissions.publish.deny.isEmpty else { return true }
        return !permissions.deniesPublish(to: subject)
            && JetStreamSubject(subject)?.canonical.withUnsafeBytes(permissions.deniesPublish)
                != true
    }

    /// Whether the rules permit another server's subject, both as it is spelled and as it is meant.
    ///
    /// The rules of a leaf node name the domain of an API subject, so that part stays.
    func permitsServer(toUse subject: UnsafeRawBufferPointer) -> Bool {
        guard permissions.mayPublish(to: subject) else { return false }
        guard let api = JetStreamSubject(subject), api.domain.isEmpty else { return true }
        return api.canonical.withUnsafeBytes { permissions.mayPublish(to: $0) }
    }

    /// Whether another server's delivery to `target` may appear to subscribers under `subject`.
    func permitsServer(
        toShow subject: UnsafeRawBufferPointer,
        on target: UnsafeRawBufferPointer
    ) -> Bool {
        guard hasNATSLeafRules else { return permissions.mayPublish(to: subject) }
        // Only `allow_responses` permits a target that the rules do not.
        return !permissions.deniesPublish(to: subject) || !permissions.mayPublish(to: target)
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
