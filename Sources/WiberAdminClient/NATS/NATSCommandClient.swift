import Foundation
import WiberBase
import WiberConsumer
import WiberJetStream
import WiberNATSProtocol

/// A received NATS message that owns its bytes.
package struct NATSMessage: Sendable, Equatable {
    /// The subject that the message was published to.
    package var subject: String
    /// The reply subject, if the publisher set one.
    package var reply: String?
    /// The headers, in their original order.
    package var headers: [NATSHeaderField]
    /// The code of the status line, such as 503.
    package var status: Int?
    /// The text after the status code, such as `Consumer Deleted`; empty if there is none.
    package var statusText = ""
    /// The message body, without headers.
    package var payload: [UInt8]

    init(_ delivery: NATSDelivery) {
        subject = String(decoding: delivery.subject, as: UTF8.self)
        reply = delivery.reply.map { String(decoding: $0, as: UTF8.self) }
        headers = delivery.headers.map(NATSHeaderField.fields) ?? []
        status = delivery.status
        payload = Array(delivery.payload)
        guard status != nil, let block = delivery.headers else { return }
        let line = String(decoding: block.prefix { $0 != 13 }, as: UTF8.self)
        statusText = line.split(separator: " ").dropFirst(2).joined(separator: " ")
    }

    /// The message as a JSON object, with `data_base64` instead of `data` if it is not UTF-8.
    package var fields: [String: Any] {
        var fields: [String: Any] = ["subject": subject]
        if let reply { fields["reply"] = reply }
        if !headers.isEmpty {
            fields["headers"] = Dictionary(grouping: headers, by: \.name).mapValues {
                $0.map(\.value)
            }
        }
        if let text = String(validating: payload, as: UTF8.self) {
            fields["data"] = text
        } else {
            fields["data_base64"] = Data(payload).base64EncodedString()
        }
        return fields
    }
}

/// A blocking client of any NATS server, for commands that work sequentially.
package final class NATSCommandClient {
    private let session: NATSSession
    private let inbox = Inbox.new()
    private var hasInbox = false
    /// Received messages that ``next(within:)`` has not returned yet.
    private var arrived = RingBuffer<NATSMessage>()
    /// Encoded publishes that are sent as one batch.
    private var out: [UInt8] = []

    /// Connects to the first of the servers that answers.
    ///
    /// - Throws: ``ClientError``
    package init(servers: String, name: String) throws {
        session = try NATSSession(try ServerAddress.list(servers), name: name)
    }

    /// Buffers a publish, which the server has received once ``flush()`` returns.
    package func publish(
        _ subject: String,
        _ payload: [UInt8],
        headers: [NATSHeaderField] = [],
        reply: String? = nil
    ) throws {
        let block = NATSHeaderField.block(headers)
        let target = reply.map { "\(subject) \($0)" } ?? subject
        let length = block.count + payload.count
        let line =
            block.isEmpty ? "PUB \(target) \(length)" : "HPUB \(target) \(block.count) \(length)"
        out += Array((line + "\r\n").utf8) + block + payload + [13, 10]
        guard out.count > 64 << 10 else { return }
        try sendOut()
        // Answer the server's pings.
        while try session.poll(milliseconds: 0, each: { self.arrived.append(NATSMessage($0)) }) {}
    }

    private func sendOut() throws {
        guard !out.isEmpty else { return }
        try session.send(out)
        out.removeAll(keepingCapacity: true)
    }

    /// Waits until the server has processed everything sent so far.
    package func flush() throws {
        try sendOut()
        try session.flush { self.arrived.append(NATSMessage($0)) }
    }

    /// Subscribes; the messages come from ``next(within:)``.
    package func subscribe(_ subject: String, queue: String? = nil) throws {
        try session.send(Array("SUB \(subject) \(queue.map { "\($0) " } ?? "")1\r\n".utf8))
        try flush()
    }

    /// The next message; `nil` if none arrives within `limit`.
    ///
    /// Without a limit, it waits indefinitely.
    package func next(within limit: Duration? = nil) throws -> NATSMessage? {
        try sendOut()
        let end = limit.map { ContinuousClock.now + $0 }
        while arrived.isEmpty {
            var wait: Int32 = 1_000
            if let end {
                let left = (end - .now) / .milliseconds(1)
                guard left > 0 else { return nil }
                wait = Int32(min(1_000, left.rounded(.up)))
            }
            _ = try session.poll(milliseconds: wait) { self.arrived.append(NATSMessage($0)) }
        }
        return arrived.popFirst()
    }

    /// Sends a request and waits for `count` replies.
    ///
    /// - Throws: ``ClientError/refused(_:)`` if there is no responder, or too few reply in time.
    package func request(
        _ subject: String,
        _ payload: [UInt8],
        headers: [NATSHeaderField] = [],
        count: Int = 1,
        within limit: Duration
    ) throws -> [NATSMessage] {
        var answers: [NATSMessage] = []
        try exchange(subject, payload, headers, within: limit) { answer in
            guard answer.status != 503 else {
                throw ClientError.refused(
                    "No responders for '\(subject)' (status 503). Start one with `wiber reply`."
                )
            }
            answers.append(answer)
            return answers.count < count
        }
        guard answers.count == count else {
            throw ClientError.refused(
                "Received \(answers.count) of \(count) replies from '\(subject)' within \(limit). "
                    + "Use --timeout to wait longer."
            )
        }
        return answers
    }

    /// Publishes to a subject that a topic captures, and waits for the topic's acknowledgement.
    ///
    /// - Throws: ``ClientError/refused(_:)`` if the topic refuses the message, and
    ///   ``ClientError/timeout(address:seconds:)`` after 10 s without an acknowledgement.
    package func store(
        _ subject: String,
        _ payload: [UInt8],
        headers: [NATSHeaderField]
    ) throws -> (sequence: UInt64, isDuplicate: Bool) {
        struct Acknowledgement: Decodable {
            let stream: String
            let seq: UInt64?
            let duplicate: Bool?
            let error: PublishRefusal?
        }
        var found: Acknowledgement?
        try exchange(subject, payload, headers, within: .seconds(Connection.replyWait)) { answer in
            guard answer.status != 503 else {
                throw ClientError.refused("Nothing was stored: no topic captures '\(subject)'.")
            }
            // A service that listens on the same subject may reply before the topic does.
            found = try? JSONDecoder().decode(Acknowledgement.self, from: Data(answer.payload))
            return found == nil
        }
        if let found, let refusal = found.error { throw refusal.error(topic: found.stream) }
        guard let found, let sequence = found.seq else {
            throw ClientError.timeout(address: address, seconds: Connection.replyWait)
        }
        return (sequence, found.duplicate ?? false)
    }

    /// Sends a request, and returns its first reply or status; `nil` if none arrives in time.
    ///
    /// With `isPull`, a consumer's message counts as a reply, although it has its stored subject.
    func firstReply(
        _ subject: String,
        _ payload: [UInt8],
        isPull: Bool = false,
        within limit: Duration
    ) throws -> NATSMessage? {
        var first: NATSMessage?
        try exchange(subject, payload, [], isPull: isPull, within: limit) { answer in
            first = answer
            return false
        }
        return first
    }

    /// The address of the server.
    var address: String { "\(session.connection.address)" }

    /// Publishes with a reply subject.
    ///
    /// Passes replies to `wantsMore` until time is up.
    private func exchange(
        _ subject: String,
        _ payload: [UInt8],
        _ headers: [NATSHeaderField],
        isPull: Bool = false,
        within limit: Duration,
        wantsMore: (NATSMessage) throws -> Bool
    ) throws {
        if !hasInbox { try subscribe(inbox + ".*") }
        hasInbox = true
        let reply = inbox + "." + Inbox.unique()
        try publish(subject, payload, headers: headers, reply: reply)
        let end = ContinuousClock.now + limit
        while let answer = try next(within: end - .now) {
            let isDelivery = isPull && answer.reply?.hasPrefix("$JS.ACK.") == true
            // Other subjects are late replies to earlier requests.
            if answer.subject == reply || isDelivery, try !wantsMore(answer) { return }
        }
    }
}

extension ConsumerClient {
    static func delivery(_ ackSubject: String) -> Delivery? {
        Array(ackSubject.utf8).withUnsafeBytes { bytes in
            JetStreamSubject(bytes).flatMap { AckSubject.parse($0.rest) }
        }
    }
}
