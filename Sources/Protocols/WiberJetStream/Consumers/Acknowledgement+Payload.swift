import WiberBase
import WiberClientProtocols
public import WiberConsumer
import WiberJSON

extension Acknowledgement {
    /// The number of bytes of the reason in a `+TERM` or a `-NAK` that are kept.
    public static let reasonLengthMax = 1_024
    /// The longest delay in Go's notation that is parsed, in bytes.
    private static let delayLengthMax = 64

    /// Parses the payload of a message to an ack subject.
    ///
    /// As in nats-server, a `-NAK` with a malformed delay has no delay, and a `+NXT` with a
    /// malformed request still acknowledges the message.
    public init(payload: UnsafeRawBufferPointer) {
        if payload.isEmpty || payload.isWord("+ACK") || payload.isWord("+OK") {
            self = .ack
        } else if let rest = payload.rest(after: "-NAK") {
            self = Self.failure(rest.trimmed) ?? .nak(delay: 0)
        } else if payload.isWord("+WPI") {
            self = .inProgress
        } else if let rest = payload.rest(after: "+TERM") {
            let reason = rest.trimmed.prefix(Self.reasonLengthMax)
            self = .terminate(reason: String(decoding: reason, as: UTF8.self))
        } else if let rest = payload.rest(after: "+NXT") {
            switch PullRequest.parse(rest) {
            case .success(let request): self = .next(request)
            case .failure: self = .ack
            }
        } else {
            self = .unknown
        }
    }

    /// Parses `{"delay":<nanoseconds>,"reason":"<text>"}` or a duration such as `5s`.
    private static func failure(_ text: UnsafeRawBufferPointer) -> Self? {
        guard text.first == UInt8(ascii: "{") else {
            guard text.count <= delayLengthMax, let span = DurationText.parseGo(text) else {
                return nil
            }
            return span.nanoseconds <= Int64.max ? .nak(delay: span.nanoseconds) : nil
        }
        var json = JSONReader(text)
        var delay: Int64?
        var reason = ""
        do {
            try json.object { (name, json) throws(JSONError) in
                // A reason that is no text must not cost the delay.
                var copy = json
                if name == "reason", let text = try? copy.text() {
                    reason = String(decoding: text.utf8.prefix(reasonLengthMax), as: UTF8.self)
                }
                if name == "delay" { delay = try json.integer() } else { try json.skip() }
            }
            try json.end()
        } catch {
            return nil
        }
        let span = UInt64(clamping: delay ?? 0)
        return reason.isEmpty ? .nak(delay: span) : .fail(delay: span, reason: reason)
    }
}
