import WiberBase
import WiberBroker
import WiberClientProtocols
import WiberDelivery
import WiberFrontend
import WiberJetStream
import WiberJetStreamService
import WiberMQTT
import WiberReplica
import WiberShardContext

/// Sends the pulls and the requests of one account, and passes on their replies.
///
/// Each pull has the private reply subject `_W_.<node>.<number>`, so that the other nodes know
/// of one subscription, however many sessions there are. The number 0 takes requests from them.
final class ReplyInbox: NodeInbox {
    /// Takes a message in the middle of routing, and so must call no other component.
    typealias Listener = (NATSPublish) -> Void

    /// The requests in progress, which keeps a storm of connections below the API's own limits.
    private static let requestsMax = 128
    private static let timeout = Instant.Span.seconds(2)

    let account: AccountName
    let context: MQTTContext
    /// Ends the connection that holds a lease of this node, and then calls the closure.
    var evict: (_ lease: UInt64, MQTTError, @escaping () -> Void) -> Void = { $2() }

    private let prefix: [UInt8]
    private var listeners: [UInt64: Listener] = [:]
    private var lastNumber: UInt64 = 0
    private let requests: RequestLane
    /// Each connection that starts has one eviction at most.
    private let evictions: RequestLane

    init(_ account: AccountName, _ context: MQTTContext) {
        self.account = account
        self.context = context
        prefix = Self.prefix(of: context.node)
        requests = RequestLane(
            context.shard,
            context.steps,
            limit: Self.requestsMax,
            queueTime: Self.timeout.scaled(by: 4)
        )
        evictions = RequestLane(context.shard, context.steps)
        context.routing.listen(to: prefix + "*".utf8, in: account, self)
    }

    private static func prefix(of node: UInt64) -> [UInt8] {
        Array("\(NATSReserved.privatePrefix)\(String(node, radix: 36)).".utf8)
    }

    // MARK: Listeners

    /// Returns the number of a new reply subject.
    func listen(_ listener: @escaping Listener) -> UInt64 {
        lastNumber += 1
        listeners[lastNumber] = listener
        return lastNumber
    }

    func stopListening(_ number: UInt64) { listeners[number] = nil }

    func expects(_ subject: UnsafeRawBufferPointer) -> Bool {
        listeners[number(in: subject)] != nil
    }

    func receive(_ message: NATSPublish, by target: UnsafeRawBufferPointer) {
        let number = number(in: target)
        if let listener = listeners[number] { return listener(message) }
        guard let reply = message.reply.map({ Array($0) }) else { return }
        if number == 0,
            let lease = UInt64(
                String(decoding: message.payload.dropFirst().prefix(20), as: UTF8.self)
            )
        {
            let reason =
                message.payload.first == UInt8(ascii: "R")
                ? SessionRemoval.notice : SessionLease.takenOver
            context.steps.add(for: account) { [self] in
                evict(lease, reason) { self.confirm(to: reply) }
            }
        } else if reply.starts(with: SessionConsumers.sharedAckPrefix) {
            // The member has left, and another one should not wait for the message.
            context.steps.add(for: account) { [self] in acknowledge(reply, "-NAK") }
        }
    }

    private func number(in subject: UnsafeRawBufferPointer) -> UInt64 {
        subject.dropFirst(prefix.count).reduce(0) { $0 &* 10 &+ UInt64($1 &- 0x30) }
    }

    private func subject(_ number: UInt64) -> [UInt8] {
        var subject = prefix
        subject.appendDecimal(number)
        return subject
    }

    // MARK: Sending

    /// Passes a message to the JetStream API.
    ///
    /// A pull request names its `reader`, which the node tells when the topic's leader is lost.
    func submit(
        _ subject: [UInt8],
        _ payload: [UInt8],
        as attempt: FencedWriter.Attempt? = nil,
        replyingTo number: UInt64?,
        reader: UInt64? = nil
    ) {
        withMessage(subject, payload, number) { submit($0, as: attempt, reader: reader) }
    }

    private func submit(_ message: NATSPublish, as attempt: FencedWriter.Attempt?, reader: UInt64?)
    {
        guard let attempt else {
            context.requests.route(own: message, in: account)
            return
        }
        // A request that has waited for its turn runs into its timeout if its topic is gone.
        guard context.groups.slotOfGroup[attempt.topic] == attempt.slot else { return }
        // The highest bit keeps a reader apart from the subscriptions of clients.
        let inbox = reader.map { $0 | 1 << 63 }
        context.requests.submit(message, behind: attempt.fence, attempt.slot, inbox: inbox)
    }

    /// Sends the verdict on a delivery, which is a plain acknowledgement if it is empty.
    func acknowledge(_ subject: [UInt8], _ verdict: String = "") {
        context.shard.work.charge(steps: 8)
        submit(subject, verdict.isEmpty ? [] : Array(verdict.utf8), replyingTo: nil)
    }

    /// Asks a node to end the connection that holds a session, and waits briefly for that.
    ///
    /// The request is `T` for a takeover or `R` for a removal, followed by the lease's number.
    func evict(
        _ holder: SessionRecord.Holder,
        isRemoval: Bool = false,
        then completion: @escaping () -> Void
    ) {
        let (subject, payload) = (
            Self.prefix(of: holder.node) + "0".utf8,
            Array("\(isRemoval ? "R" : "T")\(holder.lease)".utf8)
        )
        let request = NodeRequest(subject, payload, in: account, patience: Self.timeout)
        context.requester.send(request, in: evictions) { [self] copy in
            context.routing.send(copy, in: account)
        } then: { _ in
            completion()
        }
    }

    private func confirm(to reply: [UInt8]) {
        withMessage(reply, [], nil) { _ = context.routing.send($0, in: account) }
    }

    private func withMessage<Value>(
        _ subject: [UInt8],
        _ payload: [UInt8],
        _ number: UInt64?,
        _ body: (NATSPublish) -> Value
    ) -> Value {
        let reply = number.map(self.subject) ?? []
        return subject.withUnsafeBytes { subject in
            payload.withUnsafeBytes { payload in
                reply.withUnsafeBytes { reply in
                    body(
                        NATSPublish(
                            subject: subject,
                            reply: number == nil ? nil : reply,
                            payload: payload
                        )
                    )
                }
            }
        }
    }

    // MARK: Requests

    /// Sends a request to the JetStream API, whose replies end with a status if it `isBatch`.
    ///
    /// `completion` is called once, as a step. It gets no replies after a timeout.
    func request(
        _ subject: [UInt8],
        _ payload: [UInt8],
        as attempt: FencedWriter.Attempt? = nil,
        isBatch: Bool = false,
        completion: @escaping ([JetStreamReply]) -> Void
    ) {
        var request = NodeRequest(subject, payload, in: account, patience: Self.timeout)
        // The session's fence decides what follows a failure.
        request.repetition = .never
        var parts: [JetStreamReply] = []
        if isBatch {
            request.takePart = { reply in
                if reply.status == nil { parts.append(reply) }
                return reply.status == nil
            }
        }
        context.requester.send(request, in: requests) { [self] copy in
            context.shard.work.charge(steps: 32)
            submit(copy, as: attempt, reader: nil)
            return true
        } then: { outcome in
            guard case .reply(let last) = outcome else { return completion([]) }
            completion(parts + [last])
        }
    }
}
