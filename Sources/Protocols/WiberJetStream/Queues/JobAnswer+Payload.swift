import WiberBase
import WiberClientProtocols
public import WiberConsumer
import WiberJSON

/// The answers to a queue's jobs, as NATS clients send them to an ack subject
/// (docs/design/jobs.md#answers-and-leases).
///
///     +ACK [{"result":<JSON>} | {"result_dropped":true} | bytes <any bytes>]
///     -NAK [<duration> | {"delay":<ns>,"reason":"<text>"}]
///     -NAK {"release":true,"delay":<ns>,"reason":"<text>","planned":true}
///     +TERM [<text>]
///     +WPI [{"lease":<ns>,"progress":<JSON>}]
extension JobAnswer {
    /// Parses the payload of a message to an ack subject; `+NXT` counts as a success.
    ///
    /// - Throws: ``APIError`` if the server cannot tell what the worker wants.
    public init(payload: UnsafeRawBufferPointer) throws(APIError) {
        if payload.isEmpty || payload.isWord("+ACK") || payload.isWord("+OK")
            || payload.rest(after: "+NXT") != nil
        {
            self = .done(result: nil)
        } else if let rest = payload.rest(after: "+ACK") {
            self = .done(result: try Self.result(in: rest))
        } else if let rest = payload.rest(after: "-NAK") {
            self = try Self.failure(rest.trimmed)
        } else if let rest = payload.rest(after: "+WPI") {
            let fields = try AnswerFields(rest, known: ["lease", "progress"])
            self = .extend(lease: fields.lease, progress: fields.progress)
        } else if let rest = payload.rest(after: "+TERM") {
            self = .terminate(error: Self.shortened(error: Array(rest.trimmed)))
        } else {
            throw .invalidAnswer("start it with +ACK, -NAK, +TERM or +WPI")
        }
    }

    private static func result(in text: UnsafeRawBufferPointer) throws(APIError) -> JobOutput? {
        let result: JobOutput? =
            if let bytes = text.rest(after: " bytes ") {
                .bytes(Array(bytes))
            } else {
                try AnswerFields(text, known: ["result", "result_dropped"]).output
            }
        guard result?.length ?? 0 <= JobOutput.lengthMax else {
            throw .invalidAnswer(
                "a result has at most 1020 KiB. Store it elsewhere, and return its key"
            )
        }
        return result
    }

    private static func failure(_ text: UnsafeRawBufferPointer) throws(APIError) -> Self {
        guard text.isEmpty || text.first == UInt8(ascii: "{") else {
            guard text.count <= 64, let span = DurationText.parseGo(text),
                span.nanoseconds <= Int64.max
            else { throw .invalidAnswer("follow -NAK with a delay such as 5s, or with JSON") }
            return .failed(delay: span.nanoseconds, error: "")
        }
        let fields = try AnswerFields(text, known: ["delay", "reason", "release", "planned"])
        guard fields.isRelease else { return .failed(delay: fields.delay, error: fields.reason) }
        return .release(delay: fields.delay ?? 0, error: fields.reason, isPlanned: fields.isPlanned)
    }

    /// The payload that states the answer.
    ///
    /// Other consumers understand it too, unless it has a result, a lease or progress, or releases.
    public var payload: [UInt8] {
        func joined(_ verb: String, _ fields: (inout JSONWriter) -> Void) -> [UInt8] {
            var json = JSONWriter()
            json.object(fields)
            return json.bytes.count > 2 ? Array("\(verb) ".utf8) + json.bytes : Array(verb.utf8)
        }
        switch self {
        case .done(nil): return Array("+ACK".utf8)
        case .done(.json(let json)?): return joined("+ACK") { $0.add("result", raw: json) }
        case .done(.bytes(let bytes)?): return Array("+ACK bytes ".utf8) + bytes
        case .done(.dropped?): return joined("+ACK") { $0.field("result_dropped", true) }
        case .terminate(let error):
            return Array((error.isEmpty ? "+TERM" : "+TERM \(error)").utf8)
        case .failed(let delay, let error):
            return joined("-NAK") { json in
                if let delay { json.field("delay", signed: Int64(clamping: delay)) }
                if !error.isEmpty { json.field("reason", error) }
            }
        case .release(let delay, let error, let isPlanned):
            return joined("-NAK") { json in
                json.field("release", true)
                if isPlanned { json.field("planned", true) }
                if delay > 0 { json.field("delay", signed: Int64(clamping: delay)) }
                if !error.isEmpty { json.field("reason", error) }
            }
        case .extend(let lease, let progress):
            return joined("+WPI") { json in
                if let lease { json.field("lease", lease) }
                json.add("progress", raw: progress)
            }
        }
    }

    /// Returns an error as valid text of at most ``errorBytesMax`` bytes.
    ///
    /// A long one keeps its start and its end, because a traceback names its exception last.
    public static func shortened(error: [UInt8]) -> String {
        // Repairing invalid text can make it longer, but no part beyond these bytes is kept.
        let isHuge = error.count > 2 * errorBytesMax
        let kept = isHuge ? Array(error.prefix(errorBytesMax) + error.suffix(errorBytesMax)) : error
        let bytes = Array(String(decoding: kept, as: UTF8.self).utf8)
        guard bytes.count > errorBytesMax else { return String(decoding: bytes, as: UTF8.self) }
        let gap = Array("\n[...]\n".utf8)
        func isInsideCharacter(_ index: Int) -> Bool { bytes[index] & 0xc0 == 0x80 }
        var headEnd = errorBytesMax / 2 - gap.count
        var tailStart = bytes.count - errorBytesMax / 2
        while isInsideCharacter(headEnd) { headEnd -= 1 }
        while isInsideCharacter(tailStart) { tailStart += 1 }
        return String(decoding: Array(bytes[..<headEnd]) + gap + bytes[tailStart...], as: UTF8.self)
    }
}

/// The JSON object that can follow the verb of an answer.
private struct AnswerFields {
    var result: [UInt8]?
    var progress: [UInt8]?
    var lease: UInt64?
    var delay: UInt64?
    var reason = ""
    var isRelease = false
    var isPlanned = false
    var isResultDropped = false

    var output: JobOutput? { isResultDropped ? .dropped : result.map(JobOutput.json) }

    init(_ text: UnsafeRawBufferPointer, known: [String]) throws(APIError) {
        guard !text.trimmed.isEmpty else { return }
        var json = JSONReader(text)
        do {
            try json.object { (name, json) throws(JSONError) in
                guard known.contains(name) else {
                    throw json.error("only the fields \(known.joined(separator: ", "))")
                }
                try read(name, &json)
            }
            try json.end()
        } catch {
            throw .invalidAnswer("\(error)")
        }
        guard progress?.count ?? 0 <= JobAnswer.progressBytesMax else {
            throw .invalidAnswer("a progress report has at most 1 KiB")
        }
        guard (result ?? progress)?.withUnsafeBytes(UTF8Check.isValid) != false else {
            throw .invalidAnswer("JSON must be valid UTF-8. Use Base64 for other data")
        }
        guard lease ?? 0 <= JobAnswer.leaseMax else {
            throw .invalidAnswer("a lease is from 0 to 12 hours, in nanoseconds")
        }
    }

    private mutating func read(_ name: String, _ json: inout JSONReader) throws(JSONError) {
        switch name {
        case "result": result = Array(try json.rawValue())
        case "progress": progress = Array(try json.rawValue())
        case "lease": lease = try json.unsigned()
        case "delay": delay = try json.integer().map { UInt64(clamping: $0) }
        case "release": isRelease = try json.flag() ?? false
        case "planned": isPlanned = try json.flag() ?? false
        case "result_dropped": isResultDropped = try json.flag() ?? false
        default: reason = JobAnswer.shortened(error: try json.byteString()?.utf8 ?? [])
        }
    }
}

extension JSONWriter {
    fileprivate mutating func add(_ name: String, raw value: [UInt8]?) {
        guard let value else { return }
        key(name)
        rawValue(value)
    }
}

extension APIError {
    fileprivate static func invalidAnswer(_ advice: String) -> APIError {
        APIError(400, 10_003, "The answer is invalid, and has changed nothing: \(advice).")
    }

    /// The reply to an answer that has this error.
    public var answerPayload: [UInt8] {
        var json = JSONWriter()
        json.object { json in
            json.object("error") { json in
                json.field("code", status)
                json.field("err_code", code)
                json.field("description", text)
            }
        }
        return json.bytes
    }
}

extension AnswerOutcome {
    private static let appliedPayload = Array(#"{"outcome":"applied"}"#.utf8)

    /// The payload of the reply to an answer.
    public var payload: [UInt8] {
        self == .applied ? Self.appliedPayload : Array(#"{"outcome":"\#(rawValue)"}"#.utf8)
    }

    /// Parses the reply to an answer; that of another consumer is empty, and counts as applied.
    ///
    /// - Throws: ``APIError`` if the server has refused the answer.
    public init(payload: [UInt8]) throws(APIError) {
        guard !payload.isEmpty, payload != Self.appliedPayload else {
            self = .applied
            return
        }
        guard let outcome = Self.allCases.first(where: { $0.payload == payload }) else {
            throw APIError(response: payload)
                ?? APIError(500, 10_003, "The reply is not an outcome.")
        }
        self = outcome
    }
}
