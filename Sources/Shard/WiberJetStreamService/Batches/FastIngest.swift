package import WiberBase
import WiberBroker
import WiberClientProtocols
import WiberJSON
package import WiberTransport

/// The reply subject `<prefix>.<id>.<flow>.<ok|fail>.<sequence>.<operation>.$FI` (NATS ADR-50).
package struct FastIngestSubject {
    enum Operation: UInt64 {
        case start, append, commit
        /// Ends the batch without storing this message.
        case end
        case ping
    }

    package let id: UnsafeRawBufferPointer
    /// The most messages that the client wants between two acknowledgements.
    let flow: UInt64
    /// Whether a gap or an error ends the batch.
    let isStrict: Bool
    package let sequence: UInt64
    let operation: Operation

    /// Whether a reply subject asks for fast ingest.
    @inline(__always)
    package static func matches(_ reply: UnsafeRawBufferPointer?) -> Bool {
        guard let reply, reply.count > 4, reply[reply.count - 3] == UInt8(ascii: "$") else {
            return false
        }
        return reply.suffix(4).elementsEqual(".$FI".utf8)
    }

    /// Parses a subject that ``matches(_:)``.
    package init?(_ reply: UnsafeRawBufferPointer) {
        var end = reply.count - 4
        func token() -> UnsafeRawBufferPointer? {
            var start = end
            while start > 0, reply[start - 1] != UInt8(ascii: ".") { start -= 1 }
            guard start > 0 else { return nil }
            defer { end = start - 1 }
            return UnsafeRawBufferPointer(rebasing: reply[start..<end])
        }
        func number(_ text: UnsafeRawBufferPointer?) -> UInt64? {
            guard let text, (1...18).contains(text.count),
                text.allSatisfy({ (48...57).contains($0) })
            else { return nil }
            return text.reduce(0) { $0 * 10 + UInt64($1 - 48) }
        }
        guard let operation = number(token()).flatMap(Operation.init),
            let sequence = number(token()),
            let mode = token(), let flow = token(), let id = token(), sequence > 0,
            mode.elementsEqual("ok".utf8) || mode.elementsEqual("fail".utf8),
            sequence == 1 ? operation != .append && operation != .end : operation != .start
        else { return nil }
        (self.id, self.sequence, self.operation) = (id, sequence, operation)
        self.flow = number(flow).flatMap { $0 > 0 ? $0 : nil } ?? 10
        isStrict = mode.count == 4
    }
}

/// One batch of fast ingest, whose messages are acknowledged together
/// (docs/design/publishing.md#batches).
///
/// One envelope is on its way at a time, while the next one fills. No message is therefore stored
/// after one that has failed, and an acknowledgement means that a majority has synced all before it.
package final class FastIngest {
    /// The limits of an envelope, which is also the highest number between two acknowledgements.
    private static let envelopeMax = (messages: 2_000, bytes: 4 << 20)

    package let key: BatchKey
    private let stream: ByteString
    private let domain: String
    private let isStrict: Bool
    private let window: UInt64

    /// The messages that are not stored yet, and their numbers in the batch.
    private var waiting = BatchEnvelope(isAtomic: false)
    private var numbers: [UInt64] = []
    /// The number of those that are on their way to the leader.
    private var sentCount = 0
    /// The numbers of the last message that has arrived, has an outcome, and is acknowledged.
    private var (received, settled, acknowledged) = (UInt64(0), UInt64(0), UInt64(0))
    private var lastStored = Sequence.zero
    private var isEnding = false
    package private(set) var hasEnded = false
    package private(set) var lastUse = Instant.zero
    /// The newest reply subject, or that of the message that has ended the batch.
    package private(set) var inbox: [UInt8] = []
    /// The replies that the owner has yet to send to ``inbox``.
    package var replies: [[UInt8]] = []

    package init(_ key: BatchKey, _ first: FastIngestSubject, stream: ByteString, domain: String) {
        (self.key, self.stream, self.domain) = (key, stream, domain)
        isStrict = first.isStrict
        window = min(first.flow, UInt64(Self.envelopeMax.messages))
    }

    package var byteCount: Int { waiting.byteCount + 16 * numbers.count + inbox.count + 256 }
    package var isIdle: Bool { numbers.isEmpty }

    // MARK: From the client

    package func receive(
        _ body: MessageBody,
        _ subject: FastIngestSubject,
        reply: UnsafeRawBufferPointer,
        at now: Instant
    ) {
        guard !isEnding else { return }
        lastUse = now
        inbox.removeAll(keepingCapacity: true)
        inbox.append(contentsOf: reply)
        let next = subject.operation == .ping ? subject.sequence + 1 : subject.sequence
        if next > received + 1 {
            reportGap(from: received + 1, to: next)
            if isStrict { isEnding = true } else { received = next - 1 }
        }
        if subject.operation == .ping {
            if !isEnding { acknowledge() }
        } else if next != received + 1 || subject.operation == .end {
            isEnding = true
        } else {
            if subject.operation == .start { acknowledge() }
            waiting.append(body)
            numbers.append(next)
            (received, isEnding) = (next, subject.operation == .commit)
        }
        if isIdle { settle() }
    }

    // MARK: To and from the leader

    /// Lends the next envelope to `send`, unless one is on its way or no message waits.
    package func sendNext(_ send: (MessageBody) -> Void) {
        guard sentCount == 0, !isIdle else { return }
        sentCount = waiting.prefixCount(
            most: Self.envelopeMax.messages,
            bytes: Self.envelopeMax.bytes
        )
        waiting.withPublish(of: sentCount, send)
    }

    /// Takes the reply to the envelope that is on its way.
    package func complete(_ reply: PublishReply, at now: Instant) {
        lastUse = now
        switch reply {
        case .valued(let last, let text, _):
            lastStored = max(lastStored, last)
            remove(min(max(1, Int(text) ?? 0), sentCount))
        case .rejected(let error, let text, _): fail(NATSWriter.Refusal(error, text))
        case .failed(let code, let text, _):
            // These concern the whole envelope, and would take as long again for each message.
            let isOutage = [.noLeader, .noTopic, .overloaded, .diskFull, .lost].contains(code)
            fail(isOutage ? nil : NATSWriter.Refusal(code, text))
        case .stored, .duplicate, .stamped, .named: fail(nil)
        }
        sentCount = 0
        settle()
    }

    /// Reports the error of the first waiting message, or without one, that the envelope is lost.
    private func fail(_ refusal: NATSWriter.Refusal?) {
        let first = numbers[0]
        if let refusal, isStrict, first == 1 {
            replies.append(refusal.acknowledgement(stream))
            (isEnding, hasEnded) = (true, true)
        } else if let refusal {
            send("err") { json in
                json.field("seq", first)
                refusal.write(into: &json)
            }
        } else {
            reportGap(from: first, to: numbers[sentCount - 1] + 1)
        }
        guard isStrict else { return remove(refusal == nil ? sentCount : 1) }
        remove(numbers.count)
        (received, settled, isEnding) = (first - 1, first - 1, true)
    }

    private func remove(_ count: Int) {
        settled = numbers[count - 1]
        waiting.removeFirst(count)
        numbers.removeFirst(count)
    }

    /// Sends the acknowledgement that is due, if any.
    private func settle() {
        guard !hasEnded else { return }
        if isIdle { settled = received }
        if Mutant.ingestAckedEarly.isOn { settled = received }
        if isEnding, isIdle {
            var json: [UInt8] = []
            NATSWriter.acknowledgement(
                stream,
                lastStored,
                isDuplicate: false,
                domain: domain,
                batch: (key.id, "\(received)"),
                into: &json
            )
            replies.append(json)
            hasEnded = true
        } else if settled >= acknowledged + window {
            acknowledged += (settled - acknowledged) / window * window
            acknowledge()
        }
    }

    private func acknowledge() {
        send("ack") { json in
            json.field("seq", acknowledged)
            json.field("msgs", window)
        }
    }

    private func reportGap(from first: UInt64, to end: UInt64) {
        send("gap") { json in
            json.field("last_seq", first)
            json.field("seq", end)
        }
    }

    private func send(_ type: String, _ fields: (inout JSONWriter) -> Void) {
        var json = JSONWriter()
        json.object { json in
            json.field("type", type)
            fields(&json)
        }
        replies.append(json.bytes)
    }
}
