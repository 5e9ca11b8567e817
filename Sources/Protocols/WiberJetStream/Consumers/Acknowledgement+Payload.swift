import WiberBase
import WiberClientProtocols
public import WiberConsumer
import WiberJSON

extension Acknowledgement {
    /// The number of bytes of a `+TERM` reason that are kept.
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
            self = .nak(delay: Self.delay(rest.trimmed) ?? 0)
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

    /// Parses `{"delay":<nanoseconds>}` or a duration such as `5s`.
    private static func delay(_ text: UnsafeRawBufferPointer) -> UInt64? {
        guard text.first == UInt8(ascii: "{") else {
            guard text.count <= delayLengthMax, let span = DurationText.parse(text) else {
                return nil
            }
            return span.nanoseconds <= Int64.max ? span.nanoseconds : nil
        }
        var json = JSONReader(text)
        var delay: Int64?
        do {
            try json.object { (name, json) throws(JSONError) in
                if name == "delay" { delay = try json.integer() } else { try json.skip() }
            }
            try json.end()
        } catch {
            return nil
        }
        return delay.map { UInt64(clamping: $0) }
    }
}
