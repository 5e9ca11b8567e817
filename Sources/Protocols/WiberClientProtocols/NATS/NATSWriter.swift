public import WiberBase
public import WiberJSON

/// Writes a node's output to a NATS client.
public enum NATSWriter {
    /// Writes `-ERR '<text>'`.
    public static func error(_ text: String, into bytes: inout [UInt8]) {
        bytes.appendLiteral("-ERR '")
        bytes.append(contentsOf: text.utf8)
        bytes.appendLiteral("'\r\n")
    }

    /// Writes the error for a publish to a reserved subject.
    public static func violation(
        publishTo subject: UnsafeRawBufferPointer,
        into bytes: inout [UInt8]
    ) {
        error("Permissions Violation for Publish to \(quoted(subject))", into: &bytes)
    }

    /// Writes the error for a publish with a reserved reply subject.
    public static func violation(
        replyTo reply: UnsafeRawBufferPointer,
        into bytes: inout [UInt8]
    ) {
        error("Permissions Violation for Publish with Reply of \(quoted(reply))", into: &bytes)
    }

    /// Writes the error for a subscription that the user's permissions forbid.
    public static func violation(
        subscribeTo subject: [UInt8],
        queue: [UInt8]?,
        advice: String = "",
        into bytes: inout [UInt8]
    ) {
        let group = queue.map { " using queue " + $0.withUnsafeBytes(quoted) } ?? ""
        let name = subject.withUnsafeBytes(quoted)
        error("Permissions Violation for Subscription to \(name)\(group)\(advice)", into: &bytes)
    }

    /// A subject in quotes, with its control characters and quotes escaped as in Go.
    private static func quoted(_ subject: UnsafeRawBufferPointer) -> String {
        var text = "\""
        for scalar in String(decoding: subject, as: UTF8.self).unicodeScalars {
            switch scalar {
            case "\"": text += "\\\""
            case "\\": text += "\\\\"
            case "\u{7}": text += "\\a"
            case "\u{8}": text += "\\b"
            case "\t": text += "\\t"
            case "\u{b}": text += "\\v"
            case "\u{c}": text += "\\f"
            case "\r": text += "\\r"
            case "\0"..."\u{1f}", "\u{7f}":
                text += (scalar.value < 16 ? "\\x0" : "\\x") + String(scalar.value, radix: 16)
            default: text.unicodeScalars.append(scalar)
            }
        }
        return text + "\""
    }

    /// Writes a message as `HMSG` if it has headers and the client supports them, or else as `MSG`.
    public static func message(
        _ message: NATSPublish,
        sid: [UInt8],
        hasHeaders: Bool,
        into bytes: inout [UInt8]
    ) {
        let bodyLength = (message.headers?.count ?? 0) + message.payload.count + 2
        bytes.append(atMost: controlLengthMax(message, sid) + bodyLength) { out in
            controlLine(message, sid, hasHeaders: hasHeaders, into: &out)
            if hasHeaders, let headers = message.headers { out.write(headers) }
            out.write(message.payload)
            out.write("\r\n")
        }
    }

    /// Writes the end of a message's control line: its sizes in bytes, and the line end.
    public static func sizes(headers: Int?, payload: Int, into bytes: inout [UInt8]) {
        bytes.append(atMost: framingLengthMax) { sizes(headers, payload, into: &$0) }
    }

    /// The room for a message's verb, spaces, sizes and line ends, in bytes.
    private static var framingLengthMax: Int { 16 + 2 * ByteCursor.decimalLengthMax }

    @inline(__always)
    private static func controlLengthMax(_ message: NATSPublish, _ sid: [UInt8]) -> Int {
        message.subject.count + (message.reply?.count ?? 0) + sid.count + framingLengthMax
    }

    @inline(__always)
    private static func controlLine(
        _ message: NATSPublish,
        _ sid: [UInt8],
        hasHeaders: Bool,
        into out: inout ByteCursor
    ) {
        let headers = hasHeaders ? message.headers : nil
        if headers != nil { out.write("H") }
        address(message.subject, sid, into: &out)
        if let reply = message.reply {
            out.write(reply)
            out.write(" ")
        }
        sizes(headers?.count, message.payload.count, into: &out)
    }

    @inline(__always)
    private static func sizes(_ headers: Int?, _ payload: Int, into out: inout ByteCursor) {
        if let headers {
            out.write(decimal: UInt64(headers))
            out.write(" ")
        }
        out.write(decimal: UInt64((headers ?? 0) + payload))
        out.write("\r\n")
    }

    @inline(__always)
    private static func address(
        _ subject: UnsafeRawBufferPointer,
        _ sid: [UInt8],
        into out: inout ByteCursor
    ) {
        out.write("MSG ")
        out.write(subject)
        out.write(" ")
        sid.withUnsafeBytes { out.write($0) }
        out.write(" ")
    }

    /// Returns the JSON of a stream's plain acknowledgements, up to the sequence.
    public static func acknowledgementStart(_ stream: ByteString, domain: String) -> [UInt8] {
        var json: [UInt8] = []
        acknowledgement(stream, .zero, isDuplicate: false, domain: domain, into: &json)
        json.removeLast("0}".utf8.count)
        return json
    }

    /// Writes the JSON of a plain acknowledgement into `buffer`, and returns it.
    ///
    /// The buffer starts with the `startCount` bytes of ``acknowledgementStart(_:domain:)``, and
    /// has ``acknowledgementEndMax`` more.
    public static func acknowledgement(
        _ sequence: Sequence,
        in buffer: UnsafeMutableRawBufferPointer,
        after startCount: Int
    ) -> UnsafeRawBufferPointer {
        let end = startCount + ByteCursor.length(ofDecimal: sequence.rawValue)
        var rest = sequence.rawValue
        for index in (startCount..<end).reversed() {
            buffer[index] = UInt8(ascii: "0") &+ UInt8(truncatingIfNeeded: rest % 10)
            rest /= 10
        }
        buffer[end] = UInt8(ascii: "}")
        return UnsafeRawBufferPointer(rebasing: buffer[...end])
    }

    /// The most bytes that follow the start of a plain acknowledgement.
    public static let acknowledgementEndMax = ByteCursor.decimalLengthMax + 1

    /// Writes the acknowledgement of a stored message: `{"stream":"…","seq":1}`.
    ///
    /// `value` is that of a counter, or the leader's mark of a job that has replaced another. `batch`
    /// is the batch that the message ends, with the leader's value for it.
    ///
    /// `stamp` adds `hlc` and `lamport`, as strings because JSON numbers lose precision. Strict
    /// clients reject unknown fields, so only a publisher that sent a `Wiber-` header gets them.
    public static func acknowledgement(
        _ stream: ByteString,
        _ sequence: Sequence,
        isDuplicate: Bool,
        domain: String = "",
        stamp: LogicalTime? = nil,
        value: String = "",
        batch: (id: ByteString, value: String)? = nil,
        into bytes: inout [UInt8]
    ) {
        var json = JSONWriter()
        json.object { json in
            json.field("stream", stream)
            if !domain.isEmpty { json.field("domain", domain) }
            json.field("seq", sequence.rawValue)
            if isDuplicate { json.field("duplicate", true) }
            if value == JobTally.replacedValue {
                json.field("replaced", true)
            } else if !value.isEmpty {
                json.field("val", value)
            }
            if let batch {
                let tally: JobTally = JobTally(batch.value)
                json.field("batch", batch.id)
                json.field("count", tally.count)
                if tally.duplicates > 0 { json.field("duplicates", tally.duplicates) }
                if tally.replaced > 0 { json.field("replaced_jobs", tally.replaced) }
            }
            if let stamp {
                json.field("hlc", String(stamp.hlc.rawValue))
                json.field("lamport", String(stamp.lamport))
            }
        }
        bytes += json.bytes
    }

    /// Writes why a message was not stored, in JetStream's form and with its codes.
    ///
    /// Writes nothing if the message may have been stored. JetStream has no code for that, and
    /// clients treat a timeout as an unknown outcome.
    public static func refusal(
        _ stream: ByteString,
        _ code: ErrorCode,
        _ text: String,
        into bytes: inout [UInt8]
    ) {
        if let error = Refusal(code, text) { bytes += error.acknowledgement(stream) }
    }

    /// The reason why a publish was not stored, in JetStream's terms.
    public struct Refusal: Sendable {
        private let status: UInt64
        private let number: UInt64
        private let text: String

        /// Translates an error, and returns `nil` if the message may have been stored.
        public init?(_ code: ErrorCode, _ text: String) {
            guard let known = jetStreamCode(code) else { return nil }
            let isOfAccount =
                code == .quota && text.utf8.starts(with: ErrorCode.accountFullText.utf8)
            (status, number) = isOfAccount ? (400, 10_002) : known
            self.text = jetStreamText(code, text)
        }

        /// Creates the refusal of a feature, with its usual text unless `text` gives one.
        public init(_ error: FeatureError, _ text: String? = nil) {
            (status, number) = (error.status, UInt64(error.rawValue))
            self.text = text ?? error.text("")
        }

        /// Writes the field `error`.
        public func write(into json: inout JSONWriter) {
            json.object("error") { json in
                json.field("code", status)
                json.field("err_code", number)
                json.field("description", text)
            }
        }

        /// Returns the JSON of the reply to the publish.
        public func acknowledgement(_ stream: ByteString) -> [UInt8] {
            var json = JSONWriter()
            json.object { json in
                write(into: &json)
                json.field("stream", stream)
                json.field("seq", UInt64(0))
            }
            return json.bytes
        }
    }

    /// Returns nats-server's description of an error, or `text` if nats-server has no such error.
    private static func jetStreamText(_ code: ErrorCode, _ text: String) -> String {
        switch code {
        case .wrongTopic: "expected stream does not match"
        case .timeToLive: "per-message TTL is disabled"
        case .timeToLiveInvalid: "invalid per-message TTL"
        case .sealed: "invalid operation on sealed stream"
        case .messageSize: "message size exceeds maximum allowed"
        case .rollup: text.hasPrefix("rollup value invalid") ? text : "rollup not permitted"
        // These texts start with nats-server's description.
        case .quota, .copy: String(text.prefix { $0 != ":" })
        case _: text
        }
    }

    /// The `code` and `err_code` of an error; `nil` if it does not rule out a stored message.
    private static func jetStreamCode(_ code: ErrorCode) -> (UInt64, UInt64)? {
        switch code {
        case .unknown, .storage: nil
        case .unauthorized, .forbidden: (403, 10_003)
        case .noLeader, .notHere: (503, 10_008)
        case .noTopic: (404, 10_059)
        case .restoring, .lost: (500, 10_118)
        case .tooLong: (400, 10_097)
        case .overloaded: (429, 10_167)
        case .limit: (503, 10_023)
        case .diskFull: (503, 10_047)
        case .quota, .clock: (503, 10_077)
        case .conflict: (400, 10_071)
        case .idConflict: (400, 10_070)
        case .badArguments: (400, 10_193)
        case .timeToLive: (400, 10_166)
        case .timeToLiveInvalid: (400, 10_165)
        case .kept, .rollup: (500, 10_111)
        case .sealed: (400, 10_109)
        case .messageSize: (400, 10_054)
        case .wrongTopic: (400, 10_060)
        case .copy: (400, 10_227)
        case .badTime, .unknownCommand, .badNumber, .badName, .badWindow, .lineTimeout,
            .unsupported, .notSubscribed, .rejected, .noConsumer, .noMessage, .noBucket, .noKey,
            .noObject, .noNode, .noAccount, .noRoute, .notFound, .exists, .overlap, .placement,
            .badState, .full, .corrupt, .tls, .unreachable, .unavailable, .badReply, .file,
            .needsConfirmation:
            (400, 10_003)
        }
    }

    /// Writes the 503 reply to a request that has no subscribers.
    public static func noResponders(
        reply: UnsafeRawBufferPointer,
        sid: [UInt8],
        subject: UnsafeRawBufferPointer,
        into bytes: inout [UInt8]
    ) {
        var headers = Array("NATS/1.0 503".utf8)
        headers.startLine(of: .subject)
        headers.append(contentsOf: subject)
        headers.appendLiteral("\r\n\r\n")
        headers.withUnsafeBytes { headers in
            let answer = NATSPublish(
                subject: reply,
                reply: nil,
                headers: headers,
                payload: UnsafeRawBufferPointer(start: nil, count: 0)
            )
            message(answer, sid: sid, hasHeaders: true, into: &bytes)
        }
    }
}
