import WiberAuth
import WiberBase
import WiberClientProtocols
import WiberFrontend
import WiberJetStream
import WiberPeerProtocol
import WiberShardContext

/// A leaf node connection, which joins one account of this node to one of another server.
final class LeafLink {
    /// The progress of the connection.
    enum State {
        /// This node has accepted the connection.
        case awaitsConnect
        /// This node has dialed and sent CONNECT.
        case awaitsAnswer
        /// The handshake is complete, but another connection may be in use for the same hub.
        case standby
        case active
        case closed
    }

    /// The memory that a subject takes in ``LeafInterest``, in bytes.
    private static let entryBytes = 320

    /// `nil` unless this node has dialed.
    let remote: LeafDialer.Remote?
    var state: State
    /// The other server's CONNECT, or its INFO if this node has dialed.
    var peer = LeafGreeting()
    /// The other server's cluster, which is known from ``State/standby`` on.
    var origin = LeafOrigin(name: "", isHub: false)
    /// Whether the other server learns only of this cluster's own interest.
    var isIsolated = false
    var rules = LeafRules()
    /// The other server's interest that has no subscriptions yet.
    var waiting = WaitingInterest()
    /// `nil` unless this cluster's interest is being announced for the first time.
    var walk: LeafInterest.Walk?
    var claim: HubElection.Claim?
    /// The error that ends the connection, from either side.
    var problem: String?
    /// The last addresses of this cluster that the other server was sent.
    var sentURLs: [String] = []
    /// Whether the other server was last told that this node is cut off.
    var sentCutOff = false
    var watch = HubWatch()
    let marks = RouteMarks()
    /// The queue groups that the message being received is for; `nil` for all.
    var addressedQueues: Set<[UInt8]>?
    /// Whether interest was written without telling the router.
    var hasUnflushedInterest = false

    unowned let service: LeafService
    let routed: RoutedClient

    init(_ routed: RoutedClient, remote: LeafDialer.Remote?, _ service: LeafService) {
        self.routed = routed
        self.remote = remote
        self.service = service
        state = remote == nil ? .awaitsConnect : .awaitsAnswer
    }

    var account: AccountName { routed.account }
    /// Whether this node is the leaf, and the other server the hub.
    var isSpoke: Bool { origin.isHub }
    var isEstablished: Bool { (state == .standby || state == .active) && !routed.isClosing }
    var isCongested: Bool { routed.isClosing || routed.isCongested }

    /// The facts that identify the connection in the log.
    var facts: [(String, any UTF8Text)] {
        [("server", peer.serverName), ("address", routed.session.address), ("account", account)]
    }

    /// Whether a message from `source` may go to the other server.
    func accepts(
        _ subject: UnsafeRawBufferPointer,
        queue: [UInt8]?,
        from source: LeafOrigin?
    ) -> Bool {
        guard source != origin, !routed.isClosing else { return false }
        service.shard.work.charge(steps: rules.cost)
        return rules.permitsOutgoing(subject, queue: queue)
    }

    /// Tells the other server that the number of subscribers has changed, if that matters to it.
    ///
    /// This is called while the router changes its subscriptions, so it must not call the router.
    func announce(_ interest: Interest, from old: Int, to new: Int) {
        guard interest.queue == nil ? (old > 0) != (new > 0) : old != new, !routed.isClosing else {
            return
        }
        service.shard.work.charge(
            bytes: 8 * interest.subject.count + 4 * rules.cost * WorkMeter.step
        )
        guard rules.announces(interest.subject) else { return }
        routed.writeQuietly {
            LeafWriter.interest(
                subject: interest.subject,
                queue: interest.queue,
                weight: new,
                into: &$0
            )
        }
        if !hasUnflushedInterest { service.flushLater(self) }
    }

    /// Sends an error in nats-server's words, and closes the connection; `text` is for the log.
    func fail(_ reason: CloseReason, _ title: String, _ text: String) {
        routed.close(CloseNotice(reason, title: title, .rejected, text))
    }
}

extension LeafLink {
    /// The space above `max_payload` for the headers that a server adds to a stored message.
    private static let slackBytes = 64 << 10
    /// The start of the headers of an MQTT publish, which its QoS follows.
    private static let qosStart = Array("NATS/1.0\r\n\(Header.mqttQoS): ".utf8)

    private func scan(_ bytes: UnsafeRawBufferPointer) -> LeafStep {
        var most = isEstablished ? routed.payloadMax + Self.slackBytes : 0
        if most > 0, Self.isForCopy(bytes.dropFirst("LMSG ".utf8.count)) {
            most = Self.encodedMax(routed.payloadMax)
        }
        return LeafScanner.next(in: bytes, payloadMax: most)
    }

    /// Whether a subject is that of a response to a mirror or a source
    /// (docs/design/copies.md#external-origins).
    private static func isForCopy(_ subject: Slice<UnsafeRawBufferPointer>) -> Bool {
        subject.first == UInt8(ascii: "$") && subject.starts(with: Sourcing.replyStart.utf8)
    }

    /// The size of such a response with the largest message, which it has in base64.
    private static func encodedMax(_ payloadMax: Int) -> Int {
        (min(payloadMax, .max / 2) + slackBytes) / 3 * 4
    }

    func perform(_ bytes: UnsafeRawBufferPointer) -> Int {
        var offset = 0
        let (work, start) = (service.shard.work, service.shard.work.used)
        while offset < bytes.count, !routed.isClosing, !routed.isHeld {
            switch scan(UnsafeRawBufferPointer(rebasing: bytes[offset...])) {
            case .needMore: return offset
            case .failed(let failure):
                let reason = CloseReason(failure)
                let title = failure.text ?? reason.rawValue
                let advice =
                    failure == .payload
                    ? "Give both servers the same max_payload" : "Check its version"
                fail(reason, title, "The other server sent invalid input (\(title)). \(advice).")
            case .operation(let operation, let consumed):
                let isPublish = if case .message = operation { true } else { false }
                if isEstablished, routed.yields(isPublish: isPublish, since: start) {
                    return offset
                }
                offset += consumed
                work.charge(bytes: 2 * consumed + 4 * WorkMeter.step)
                service.perform(operation, on: self)
            }
        }
        return routed.isClosing ? bytes.count : offset
    }

    func announcedSize(of bytes: UnsafeRawBufferPointer) -> Int? {
        if case .needMore(let size) = scan(bytes) { size } else { nil }
    }

    func writeHead(
        of message: NATSPublish,
        by target: UnsafeRawBufferPointer,
        sid: [UInt8],
        cache: inout AnyObject?,
        into output: inout [UInt8]
    ) -> Bool {
        var sent = message
        if !peer.hasHeaders { sent.headers = nil }
        if sent.reply.map(NATSReserved.isPrivate) == true { sent.reply = nil }
        // The other server would close the connection.
        let size = sent.payload.count + (sent.headers?.count ?? 0)
        guard
            peer.payloadMax == 0 || size <= peer.payloadMax
                || peer.isWiber && size <= peer.payloadMax + Self.slackBytes
                    && !sent.subject.elementsEqual(target)
                || peer.isWiber && Self.isForCopy(target[...])
                    && size <= Self.encodedMax(peer.payloadMax)
        else {
            service.dropOversized(for: self)
            return false
        }
        service.counters.sent += 1
        LeafWriter.head(of: sent, by: target, queues: marks.queues, into: &output)
        // nats-server keeps a message with a higher QoS from its MQTT subscribers, which expect a
        // stored copy of it. A consumer's message must stay as it was stored.
        if let headers = sent.headers, headers.count > Self.qosStart.count,
            headers.starts(with: Self.qosStart), sent.subject.elementsEqual(target)
        {
            output[output.count - headers.count + Self.qosStart.count] = UInt8(ascii: "0")
        }
        return true
    }

    func end(_ notice: CloseNotice, into output: inout [UInt8]) {
        if notice.reason != .clientClosed { problem = notice.text }
        if let title = notice.title { NATSWriter.error(title, into: &output) }
    }

    var memoryBytes: (publishes: Int, deliveries: Int, subscriptions: Int) {
        (0, 0, waiting.byteCount + Self.entryBytes * routed.subscriptionCount)
    }
}

extension LeafLink: ServerCodec {
    /// Any server can claim to be a hub, so only one that this node has dialed is trusted.
    var isTrusted: Bool { isSpoke && remote != nil }

    func blocksIncoming(_ subject: UnsafeRawBufferPointer) -> Bool { rules.blocksIncoming(subject) }

    func permitsIncoming(_ subject: UnsafeRawBufferPointer) -> Bool {
        rules.permitsIncoming(subject)
    }

    func didWithhold() { service.counters.dropped += 1 }

    func expectReplies(on subject: UnsafeRawBufferPointer) {
        service.accounts[account].replies.announce(subject, in: account, service.routing)
    }

    func expectsReplies(on subject: UnsafeRawBufferPointer) -> Bool {
        guard let parsed = JetStreamSubject(subject) else { return false }
        let pattern = ConsumerReplies.pattern(for: subject, parsed)
        return service.accounts[account].interest
            .isOwn(Interest(subject: pattern, queue: nil, account: account))
    }
}
