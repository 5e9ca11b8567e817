import WiberAuth
import WiberBase
import WiberClientProtocols
import WiberShardContext
import WiberSubject

/// One or more messages that have passed the ``MessageGate``, and whose parts are borrowed.
///
/// Routing, storing and the APIs accept nothing else, and only the gate can create this value.
package struct Admitted {
    let origin: MessageOrigin
    /// The subject that was checked, and the only one to act on.
    package let subject: UnsafeRawBufferPointer
    /// The messages as subscribers see them.
    ///
    /// A consumer's delivery shows the subject under which it was stored. That text means nothing
    /// to this node, so a delivery is never stored and is never a ``request``.
    let messages: UnsafeBufferPointer<NATSPublish>
    /// The options of each message, which are read only if a topic may store it.
    let options: UnsafeBufferPointer<PublishOptions>
    let isDelivery: Bool
    let trace: MessageTrace?
    /// The topic that is the only receiver, in which case the messages may have different subjects.
    private(set) var soleTopic: GroupID?
    /// The size of the client's input that the messages after the first have used, in bytes.
    private(set) var followingBytes = 0

    fileprivate init(
        _ draft: borrowing Draft,
        _ messages: UnsafeBufferPointer<NATSPublish>,
        _ options: UnsafeBufferPointer<PublishOptions>,
        soleTopic: GroupID? = nil,
        followingBytes: Int = 0
    ) {
        (origin, subject, trace) = (draft.origin, draft.message.subject, draft.trace)
        (self.messages, self.options, isDelivery) = (messages, options, draft.shownSubject != nil)
        (self.soleTopic, self.followingBytes) = (soleTopic, followingBytes)
    }

    fileprivate init(
        _ other: Admitted,
        origin: MessageOrigin,
        messages: UnsafeBufferPointer<NATSPublish>,
        options: UnsafeBufferPointer<PublishOptions>? = nil
    ) {
        (self.origin, subject, trace) = (origin, other.subject, nil)
        (self.messages, self.options) = (messages, options ?? other.options)
        isDelivery = other.isDelivery
    }

    var space: AccountSpace { origin.space }

    /// The subject by which a delivery is routed; `nil` for any other message.
    var target: UnsafeRawBufferPointer? { isDelivery ? subject : nil }

    /// The message and its publisher, if the JetStream API or the `$SYS` API may perform it.
    var request: (message: NATSPublish, client: NATSClient)? {
        guard case .sender = origin.waiter, let client = origin.sender, origin.hops != nil,
            !origin.isOversized, !options[0].isTraceOnly
        else { return nil }
        return (messages[0], client)
    }

    /// The same message for the subscribers that watch an API, which no topic stores.
    var forObservers: Admitted {
        var origin = origin
        (origin.hops, origin.followsImports) = (nil, origin.link == nil)
        return Admitted(self, origin: origin, messages: messages)
    }

    /// Lends a text client's message with its ID and its event time as headers.
    ///
    /// A subscriber can be a topic beyond a leaf link, which needs them as much as the one here.
    /// They are left out if the message would exceed `sizeMax` bytes, because a link would drop it.
    func withFieldsAsHeaders<Value>(upTo sizeMax: Int, _ body: (Admitted) -> Value) -> Value {
        guard case .text(_, let id, let time) = origin.waiter, id != nil || time != nil else {
            return body(self)
        }
        var fields: [(name: Header, value: [UInt8])] = []
        if let id { fields.append((.id, Array(id))) }
        if let time { fields.append((.eventTime, Array(time.rfc3339.utf8))) }
        let block = NATSHeaders.rewritten(
            messages[0].headers,
            dropping: { _ in false },
            adding: fields
        )
        guard block.count + messages[0].payload.count <= sizeMax else { return body(self) }
        return block.withUnsafeBytes { headers in
            var message = messages[0]
            message.headers = headers
            return withUnsafePointer(to: message) {
                body(Admitted(self, origin: origin, messages: .init(start: $0, count: 1)))
            }
        }
    }
}

/// The subjects of an admitted message, for an adapter that delivers the message in a later turn.
package struct Clearance {
    /// The subject after the account's mappings.
    package let subject: [UInt8]
    /// `nil` if the message has no reply subject, or its publisher may not use it.
    let reply: [UInt8]?
    let space: AccountSpace

    init(_ admitted: Admitted) {
        (subject, space) = (Array(admitted.subject), admitted.space)
        reply = admitted.messages[0].reply.map { Array($0) }
    }
}

/// The reason why a message does not enter an account.
package enum Refusal: Error {
    /// The publisher may not use this subject.
    case subject([UInt8])
    /// The publisher may not ask for replies on this subject.
    case reply([UInt8])
    /// The weights of a mapping discard the message, or its headers are too large for an import.
    case discarded
    /// The message only asks for a trace, and names no valid subject for it.
    case untraceable
    /// The publisher may not have the events of a trace sent to this subject.
    case traceDestination([UInt8])
}

/// A message within the gate, which owns the parts that were changed.
struct Draft: ~Copyable {
    var origin: MessageOrigin
    /// The message with the subject to act on.
    var message: NATSPublish
    /// The subject that subscribers see instead, if the message is a consumer's delivery.
    var shownSubject: UnsafeRawBufferPointer?
    var options = PublishOptions(nil)
    var trace: MessageTrace?
    /// Whether a mapping applies, so that the next message on the same subject may go elsewhere.
    var isMapped = false
    private var parts: [UnsafeMutableRawBufferPointer] = []

    @inline(__always)
    fileprivate init(
        _ given: NATSPublish,
        by target: UnsafeRawBufferPointer?,
        _ from: MessageOrigin
    ) {
        (origin, message) = (from, given)
        if let target {
            (message.subject, shownSubject, origin.hops) = (target, given.subject, nil)
        }
        if origin.hops != nil, !exceedsImportLimits { options = PublishOptions(given.headers) }
    }

    /// Whether the headers are too large to be read again for each import.
    @inline(__always)
    var exceedsImportLimits: Bool {
        guard origin.kind == .imported, let headers = message.headers else { return false }
        return headers.count > 128 << 10 || NATSHeaders.exceeds(lines: 8_192, headers)
    }

    deinit { for part in parts { part.deallocate() } }

    /// Returns a copy of `bytes` that lives as long as the draft.
    mutating func keep(_ bytes: [UInt8]) -> UnsafeRawBufferPointer {
        let part = UnsafeMutableRawBufferPointer.allocate(byteCount: bytes.count, alignment: 1)
        part.copyBytes(from: bytes)
        parts.append(part)
        return UnsafeRawBufferPointer(part)
    }

    mutating func replaceHeaders(_ headers: [UInt8]?) {
        let kept = headers.map { keep($0) }
        message.headers = kept
        if origin.hops != nil { options = PublishOptions(kept) }
    }
}

/// The only way by which a message enters an account on this node
/// (docs/design/security.md#the-message-gate).
///
/// A message from another node of the cluster has passed that node's gate. It reaches only
/// subscribers here.
final class MessageGate {
    let shard: ShardContext
    let accessLog: AccessLog
    unowned let router: NATSRouter
    /// The buffers of the last run of publishes.
    private var spareRun = InputRun()

    init(_ router: NATSRouter) {
        (shard, accessLog, self.router) = (router.shard, router.sessions.accessLog, router)
    }

    /// Checks a message, and lends it to `body` in the form in which it enters the account.
    ///
    /// The order is the same for every origin:
    ///
    /// 1. A mapping or an import determines the subject.
    /// 2. That subject and the reply subject must not be reserved.
    /// 3. The publisher's permissions must allow them.
    /// 4. The limits on sizes apply.
    /// 5. The headers and the reply subject lose whatever the origin must not claim.
    ///
    /// ``StorageRules`` completes the last step if a topic captures the message. `target` is the
    /// subject of a consumer's delivery. `following` is the rest of a NATS client's input, whose
    /// first publishes may join this one.
    @inline(__always)
    func admit<Value>(
        _ message: NATSPublish,
        by target: UnsafeRawBufferPointer? = nil,
        from origin: MessageOrigin,
        following: UnsafeRawBufferPointer = .init(start: nil, count: 0),
        _ body: (Admitted) -> Value
    ) throws(Refusal) -> Value {
        var draft = Draft(message, by: target, origin)
        if draft.options.has(.traceDestination) { try beginTrace(&draft) }
        let (trace, space) = (draft.trace, draft.origin.space)
        defer { if let trace { router.publish(trace, in: space) } }
        do throws(Refusal) {
            let isKept = try map(&draft)
            try checkReserved(&draft)
            try checkPermissions(&draft, spelled: target ?? message.subject)
            guard isKept else { throw Refusal.discarded }
            try applyLimits(&draft)
        } catch {
            trace?.note(error)
            throw error
        }
        applyHeaderRules(&draft)
        return lend(draft, following: following, to: body)
    }

    /// Lends a client's admitted message, together with the first of `following` that can join it.
    ///
    /// Their subjects may differ, so `body` must pass them only to a topic that captures all.
    func lend(
        _ first: Admitted,
        followedBy following: ArraySlice<NATSPublish>,
        keepingOrder: Bool,
        to body: (Admitted) -> Void
    ) {
        guard !following.isEmpty else { return body(first) }
        var origin: MessageOrigin = first.origin
        origin.keepsOrder = keepingOrder
        lend(first, from: origin, extendedBy: { extend(&$0, with: following, origin) }, to: body)
    }

    /// Lends a client's admitted message, together with those that `extend` has checked and added.
    func lend(
        _ first: Admitted,
        from origin: MessageOrigin,
        extendedBy extend: (inout InputRun) -> Void,
        to body: (Admitted) -> Void
    ) {
        var run: InputRun = exchange(&spareRun, with: InputRun())
        defer {
            run.removeAll()
            spareRun = run
        }
        run.append(first.messages[0], first.options[0])
        extend(&run)
        guard run.messages.count > 1 else { return body(first) }
        run.messages.withUnsafeBufferPointer { messages in
            run.options.withUnsafeBufferPointer {
                body(Admitted(first, origin: origin, messages: messages, options: $0))
            }
        }
    }

    @inline(__always)
    private func lend<Value>(
        _ draft: borrowing Draft,
        following: UnsafeRawBufferPointer,
        to body: (Admitted) -> Value
    ) -> Value {
        var shown = draft.message
        if let subject = draft.shownSubject { shown.subject = subject }
        let isDirect =
            draft.origin.kind == .client && draft.trace == nil
            && !APIDispatcher.mayTake(shown.subject)
        let capture = isDirect ? router.soleCapture(of: shown.subject, in: draft.origin.space) : nil
        guard isDirect, !following.isEmpty, !draft.isMapped else {
            return withUnsafePointer(to: shown) { message in
                withUnsafePointer(to: draft.options) { options in
                    body(
                        Admitted(
                            draft,
                            .init(start: message, count: 1),
                            .init(start: options, count: 1),
                            soleTopic: capture?.topic
                        )
                    )
                }
            }
        }
        var run = InputRun()
        swap(&run, &spareRun)
        defer {
            run.removeAll()
            swap(&run, &spareRun)
        }
        run.append(shown, draft.options)
        let size = extend(&run, capture?.id, from: following, draft.origin)
        return run.messages.withUnsafeBufferPointer { messages in
            run.options.withUnsafeBufferPointer { options in
                body(
                    Admitted(
                        draft,
                        messages,
                        options,
                        soleTopic: capture?.topic,
                        followingBytes: size
                    )
                )
            }
        }
    }
}
