import WiberBase
import WiberBroker
import WiberClientProtocols
import WiberFrontend
import WiberJetStream
import WiberJetStreamService
import WiberMQTT
import WiberReplica
import WiberShardContext

/// Sends the requests of one account, and passes on their replies.
///
/// Each request has the private reply subject `_W_.<node>.<number>`, so that the other nodes know
/// of one subscription, however many sessions there are. The number 0 takes requests from them.
final class ReplyInbox: NodeInbox {
    /// Takes a message in the middle of routing, and so must call no other component.
    typealias Listener = (NATSPublish) -> Void

    private struct Request {
        let subject: [UInt8]
        let payload: [UInt8]
        let attempt: FencedWriter.Attempt?
        let isBatch: Bool
        let since: Instant
        let completion: ([JetStreamReply]) -> Void
    }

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
    private var waiting = RingBuffer<Request>()
    private var requestCount = 0

    init(_ account: AccountName, _ context: MQTTContext) {
        self.account = account
        self.context = context
        prefix = Self.prefix(of: context.node)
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
                evict(lease, reason) { _ = self.send([], to: reply, replyingTo: nil) }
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
        withMessage(subject, payload, number) { message in
            guard let attempt else {
                _ = context.requests.route(
                    message,
                    in: account,
                    with: nil,
                    inbox: { nil },
                    isPrivate: { _ in false }
                )
                return
            }
            // A request that has waited for its turn runs into its timeout if its topic is gone.
            guard context.groups.slotOfGroup[attempt.topic] == attempt.slot else { return }
            // The highest bit keeps a reader apart from the subscriptions of clients.
            let inbox = reader.map { $0 | 1 << 63 }
            context.requests.submit(message, behind: attempt.fence, attempt.slot, inbox: inbox)
        }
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
        collect(isBatch: false) { _ in
            completion()
        } sending: {
            send(payload, to: subject, replyingTo: $0)
        }
    }

    private func send(_ payload: [UInt8], to subject: [UInt8], replyingTo number: UInt64?) -> Bool {
        withMessage(subject, payload, number) { context.routing.send($0, in: account) }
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
        waiting.append(
            Request(
                subject: subject,
                payload: payload,
                attempt: attempt,
                isBatch: isBatch,
                since: context.shard.now,
                completion: completion
            )
        )
        startWaiting()
    }

    private func startWaiting() {
        while requestCount < Self.requestsMax, let request = waiting.popFirst() {
            requestCount += 1
            context.shard.work.charge(steps: 64)
            collect(isBatch: request.isBatch) { [self] replies in
                requestCount -= 1
                startWaiting()
                request.completion(replies)
            } sending: {
                submit(request.subject, request.payload, as: request.attempt, replyingTo: $0)
                return true
            }
        }
    }

    /// Gathers the replies to the message that `sending` sends, unless that finds no receiver.
    private func collect(
        isBatch: Bool,
        _ completion: @escaping ([JetStreamReply]) -> Void,
        sending: (UInt64) -> Bool
    ) {
        let steps = context.steps
        var replies: [JetStreamReply] = []
        var (number, timer): (UInt64, UInt64) = (0, 0)
        func finish(_ result: [JetStreamReply]) {
            guard listeners.removeValue(forKey: number) != nil else { return }
            steps.cancel(timer)
            steps.add(for: account) { completion(result) }
        }
        number = listen { [context] message in
            let reply = JetStreamReply(message)
            context.shard.work.charge(bytes: 512 + reply.headers.count + reply.payload.count)
            replies.append(reply)
            if !isBatch || reply.status != nil { finish(replies) }
        }
        timer = steps.add(after: Self.timeout, for: account) { finish([]) }
        if !sending(number) { finish([]) }
    }

    /// Ends the requests that could not even be sent for a long time.
    func sweep() {
        while let first = waiting.first,
            context.shard.now.since(first.since) > Self.timeout.scaled(by: 4)
        {
            waiting.popFirst()
            context.steps.add(for: account) { first.completion([]) }
        }
    }
}
