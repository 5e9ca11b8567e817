import WiberBase
import WiberClientProtocols
import WiberShardContext
import WiberSubject

/// Consecutive messages for one subscription of a local client (docs/design/publishing.md#runs).
///
/// Every message for a NATS client is written through a run. It goes straight to the client's
/// output, so it keeps its order with other traffic. Counters and limits wait for the run's end.
struct DeliveryRun {
    let id: SubscriptionID
    private let subscription: NATSSubscription
    private let client: NATSClient
    private let sid: [UInt8]
    private let hasHeaders: Bool
    private let codec: (any ClientCodec)?
    /// The client's permissions, if they depend on each message.
    private let permit: Permit?
    private let countMax: Int
    private var count = 0
    /// The size of the headers and payloads, and the size of what was copied, in bytes.
    private var bytes = (carried: 0, copied: 0)

    /// Begins a run, unless the subscription is not a local client's that accepts from `sender`.
    init?(_ id: SubscriptionID, from sender: NATSClient?, _ router: NATSRouter) {
        guard let subscription = router.hub[id],
            case .client(let client, let sid) = subscription.target, client.accepts(from: sender)
        else { return nil }
        (self.id, self.subscription, self.client, self.sid) = (id, subscription, client, sid)
        (hasHeaders, codec) = (client.options.hasHeaders, client.codec)
        permit = client.session.permit.flatMap { $0.checksDeliveries ? $0 : nil }
        // Any message may be the last of a limited or a restricted subscription.
        countMax = subscription.max > 0 || permit != nil ? 1 : 256
        client.output.prepare(capacity: client.outputCapacity)
    }

    /// Whether the run must end, so that the client's backlog is checked.
    var isFull: Bool { count >= countMax || bytes.copied >= 32 << 10 }

    /// Writes a message, or returns `false` if the client's permissions withhold it.
    @inline(__always)
    mutating func append(_ fanOut: inout FanOut, _ router: NATSRouter) -> Bool {
        if let permit, !router.admit(&fanOut, to: id, of: client, permit) { return false }
        if let codec {
            router.shard.work.charge(bytes: fanOut.byteCount - fanOut.message.payload.count)
            // A skipped message still has a receiver, because it may arrive in another way.
            guard fanOut.write(sid: sid, with: codec, into: &client.output) else { return true }
        } else {
            fanOut.write(sid: sid, hasHeaders: hasHeaders, into: &client.output)
        }
        count += 1
        bytes.carried += fanOut.byteCount
        bytes.copied += fanOut.ownBytes + sid.count
        return true
    }

    /// Writes the further messages of a run of publishes, for which `encoder` was made.
    @inline(__always)
    mutating func append(
        _ messages: UnsafeBufferPointer<NATSPublish>,
        by target: UnsafeRawBufferPointer,
        _ encoder: RunEncoder?,
        _ router: NATSRouter
    ) {
        guard let encoder, codec == nil, permit == nil else {
            for message in messages {
                var next: FanOut = FanOut(message, by: target)
                _ = append(&next, router)
            }
            return
        }
        let text: [UInt8] = encoder.encoded(sid: sid, hasHeaders: hasHeaders)
        text.withUnsafeBytes { client.output.tail.appendBytes($0) }
        count += messages.count
        bytes.carried += encoder.size.carried
        bytes.copied += encoder.size.own + messages.count * sid.count
    }

    /// Counts the messages, and slows down their sender or disconnects the client if it is behind.
    func end(from sender: NATSClient?, _ router: NATSRouter) {
        guard count > 0 else { return router.limitCopies(for: client) }
        router.didWrite(count, bytes: bytes.carried, copied: bytes.copied, to: client)
        if subscription.countDeliveries(count) { router.hub.remove(id) }
        router.limitCopies(for: client)
        router.limitBacklog(of: client, from: sender)
    }
}

/// Sends this node's own messages in one account, and keeps a run open for the same receiver.
struct OwnSender {
    private let router: NATSRouter
    let space: AccountSpace
    private var run: DeliveryRun?
    /// Whether a message was routed to a congested peer link.
    private(set) var hitCongestedLink = false

    init(_ router: NATSRouter, in space: AccountSpace) {
        self.router = router
        self.space = space
    }

    /// The subscription of the open run.
    var receiver: SubscriptionID? { run?.id }

    /// Sends a payload to an inbox that a client of this account has named.
    @inline(__always)
    mutating func reply(
        _ payload: UnsafeRawBufferPointer,
        headers: UnsafeRawBufferPointer? = nil,
        to inbox: UnsafeRawBufferPointer,
        of client: NATSClient
    ) {
        let only = space.table.onlyMatch(inbox, reusing: &client.acknowledgements.lastMatch)
        send(NATSPublish(subject: inbox, headers: headers, payload: payload), by: nil, to: only)
    }

    /// Sends a message that is routed by `target`, or by its subject if that is `nil`.
    ///
    /// `only` is the one subscription that matches, or `nil` if the router must find them.
    @inline(__always)
    mutating func send(
        _ message: NATSPublish,
        by target: UnsafeRawBufferPointer?,
        to only: SubscriptionID?
    ) {
        // The router shares a large message, so that no growing buffer copies it again.
        let only = message.payload.count > MessageSize.large ? nil : only
        if run?.id != only {
            endRun()
            run = only.flatMap { DeliveryRun($0, from: nil, router) }
        }
        guard run != nil else {
            if router.routeOwn(message, by: target, in: space).hitCongestedLink {
                hitCongestedLink = true
            }
            return
        }
        var fanOut = FanOut(message, by: target ?? message.subject)
        if run?.append(&fanOut, router) != true || run?.isFull == true { endRun() }
    }

    mutating func endRun() { run.take()?.end(from: nil, router) }
}
