import WiberBase
import WiberJSON

/// The result of scanning for a NATS client's next operation.
public enum NATSStep {
    /// The operation is incomplete; pass the same bytes again when more have arrived.
    case needMore
    /// An operation of `consumed` bytes.
    case operation(NATSOperation, consumed: Int)
    /// A protocol error; the connection must be closed.
    case failed(NATSFailure)
}

/// Finds the operations in a NATS client's byte stream, however that stream is split.
///
/// The scanner has no state: the caller passes unconsumed bytes again, followed by new ones. The
/// caller never has to keep more than one control line and one payload.
public enum NATSScanner {
    /// Whether a connection starts with `CONNECT` and a space or `{`, as a NATS client's does.
    ///
    /// - Returns: `nil` if more bytes are needed to decide.
    public static func isNATS(_ bytes: UnsafeRawBufferPointer) -> Bool? {
        guard !bytes.isEmpty else { return nil }
        switch Verb.connect.match(bytes) {
        case .found:
            let next = bytes[Verb.connect.length]
            return bytes[0] & 0xdf == UInt8(ascii: "C")
                && (isSpace(next) || next == UInt8(ascii: "{"))
        case .incomplete: return bytes[0] & 0xdf == UInt8(ascii: "C") ? nil : false
        case .unknown: return false
        }
    }

    /// The length that the publish at the start of `bytes` claims to have, with its control line.
    ///
    /// It is `nil` if there is no complete control line of a publish. Nothing else is validated.
    public static func lengthOfPublish(in bytes: UnsafeRawBufferPointer) -> Int? {
        let line = UnsafeRawBufferPointer(rebasing: bytes.prefix(NATSLimits.controlLineMax))
        guard line.starts(with: "PUB ".utf8) || line.starts(with: "HPUB ".utf8),
            let end = ByteSearch.firstIndex(of: UInt8(ascii: "\r"), in: line, from: 0),
            let space = line[..<end].lastIndex(of: UInt8(ascii: " ")),
            let size = number(UnsafeRawBufferPointer(rebasing: line[(space + 1)..<end])),
            size <= Int32.max
        else { return nil }
        return end + 2 + Int(size) + 2
    }

    /// Scans the next operation of `bytes`, which must start at the first unconsumed byte.
    ///
    /// `HPUB` is accepted only with `takesHeaders`. A publish of more than `payloadMax` bytes fails
    /// as soon as its control line is complete. The JSON of CONNECT may have `connectMax` bytes.
    public static func next(
        in bytes: UnsafeRawBufferPointer,
        takesHeaders: Bool,
        payloadMax: Int = LineLimits.payloadLengthMax,
        connectMax: Int = NATSLimits.controlLineMax
    ) -> NATSStep {
        guard !bytes.isEmpty else { return .needMore }
        if let step = quickPublish(in: bytes, takesHeaders: takesHeaders, payloadMax: payloadMax) {
            return step
        }
        let verb: Verb
        switch Verb.find(bytes) {
        case .found(let found): verb = found
        case .incomplete: return .needMore
        case .unknown: return .failed(.unknownOperation)
        }
        var start = verb.length
        if verb.hasArguments {
            while start < bytes.count, isSpace(bytes[start]) { start += 1 }
            guard start <= verb.length + NATSLimits.controlLineMax else {
                return .failed(.controlLine)
            }
        }
        let lineMax = verb == .connect ? connectMax : NATSLimits.controlLineMax
        let longest = min(bytes.count, start + lineMax + 2)
        let searched = UnsafeRawBufferPointer(rebasing: bytes[..<longest])
        guard
            let end = ByteSearch.firstIndex(of: UInt8(ascii: "\n"), in: searched, from: start)
        else {
            if bytes.count <= start + lineMax { return .needMore }
            // The last byte may be the terminator's carriage return, which does not count.
            let isEnding =
                bytes.count == start + lineMax + 1
                && bytes[bytes.count - 1] == UInt8(ascii: "\r")
            return isEnding ? .needMore : .failed(.controlLine)
        }
        let hasReturn = end > start && bytes[end - 1] == UInt8(ascii: "\r")
        let line = UnsafeRawBufferPointer(rebasing: bytes[start..<(hasReturn ? end - 1 : end)])
        guard line.count <= lineMax else { return .failed(.controlLine) }
        guard takesHeaders || verb != .publishWithHeaders else { return .failed(.silent) }
        // A carriage return would be copied into MSG, where clients may take it for a line end.
        guard
            !verb.hasWords
                || ByteSearch.firstIndex(of: UInt8(ascii: "\r"), in: line, from: 0) == nil
        else { return .failed(.silent) }
        return parse(verb, line, payloadMax, bytes, after: end + 1)
    }

    private static func parse(
        _ verb: Verb,
        _ line: UnsafeRawBufferPointer,
        _ payloadMax: Int,
        _ bytes: UnsafeRawBufferPointer,
        after end: Int
    ) -> NATSStep {
        switch verb {
        case .ping: return .operation(.ping, consumed: end)
        case .pong: return .operation(.pong, consumed: end)
        case .ok: return .operation(.ignored, consumed: end)
        case .info: return isObject(line) ? .operation(.ignored, consumed: end) : .failed(.silent)
        case .error: return .failed(.silent)
        case .connect: return .operation(.connect(line), consumed: end)
        case .subscribe:
            let arguments = Arguments(line)
            switch arguments.count {
            case 2:
                let request = NATSSubscribe(subject: arguments[0], queue: nil, sid: arguments[1])
                return .operation(.subscribe(request), consumed: end)
            case 3:
                let request = NATSSubscribe(
                    subject: arguments[0],
                    queue: arguments[1],
                    sid: arguments[2]
                )
                return .operation(.subscribe(request), consumed: end)
            default: return .failed(.silent)
            }
        case .unsubscribe:
            let arguments = Arguments(line)
            guard arguments.count == 1 || arguments.count == 2 else { return .failed(.silent) }
            let max = arguments.count == 2 ? number(arguments[1]) ?? 0 : 0
            return .operation(.unsubscribe(sid: arguments[0], max: max), consumed: end)
        case .publish:
            return publish(Arguments(line), hasHeaders: false, payloadMax, bytes, after: end)
        case .publishWithHeaders:
            return publish(Arguments(line), hasHeaders: true, payloadMax, bytes, after: end)
        }
    }

    private static func isObject(_ json: UnsafeRawBufferPointer) -> Bool {
        var reader = JSONReader(json)
        do throws(JSONError) {
            try reader.object { (_, reader) throws(JSONError) in try reader.skip() }
            try reader.end()
            return true
        } catch {
            return false
        }
    }

    /// Parses `<subject> [reply] [#headers] <#total>`, followed by that many bytes and CR LF.
    private static func publish(
        _ arguments: Arguments,
        hasHeaders: Bool,
        _ payloadMax: Int,
        _ bytes: UnsafeRawBufferPointer,
        after end: Int
    ) -> NATSStep {
        let sizes = hasHeaders ? 2 : 1
        guard arguments.count == sizes + 1 || arguments.count == sizes + 2,
            let total = number(arguments[arguments.count - 1])
        else { return .failed(.silent) }
        let headers = hasHeaders ? number(arguments[arguments.count - 2]) : 0
        guard let headers else { return .failed(.silent) }
        return publish(
            subject: arguments[0],
            reply: arguments.count == sizes + 2 ? arguments[1] : nil,
            headers: headers,
            total: total,
            payloadMax: payloadMax,
            bytes,
            after: end
        )
    }

    /// Scans the `total` bytes after a control line, of which the first `headers` are the header
    /// block.
    static func publish(
        subject: UnsafeRawBufferPointer,
        reply: UnsafeRawBufferPointer?,
        headers: UInt64,
        total: UInt64,
        payloadMax: Int,
        _ bytes: UnsafeRawBufferPointer,
        after end: Int
    ) -> NATSStep {
        guard headers <= total else { return .failed(.silent) }
        guard total <= payloadMax else { return .failed(.payload) }
        let length = Int(total)
        if bytes.count > end + length {
            guard bytes[end + length] == UInt8(ascii: "\r") else {
                return .failed(.unknownOperation)
            }
        }
        guard bytes.count >= end + length + 2 else { return .needMore }
        guard bytes[end + length + 1] == UInt8(ascii: "\n") else {
            return .failed(.unknownOperation)
        }
        let split = end + Int(headers)
        let publish = NATSPublish(
            subject: subject,
            reply: reply,
            headers: headers > 0 ? UnsafeRawBufferPointer(rebasing: bytes[end..<split]) : nil,
            payload: UnsafeRawBufferPointer(rebasing: bytes[split..<end + length])
        )
        return .operation(.publish(publish), consumed: end + length + 2)
    }

    /// Parses one to nine decimal digits, as nats-server does; leading zeros are allowed.
    static func number(_ text: UnsafeRawBufferPointer) -> UInt64? {
        guard !text.isEmpty, text.count <= 9 else { return nil }
        var value: UInt64 = 0
        for byte in text {
            guard byte >= UInt8(ascii: "0"), byte <= UInt8(ascii: "9") else { return nil }
            value = value * 10 + UInt64(byte - UInt8(ascii: "0"))
        }
        return value
    }

    static func isSpace(_ byte: UInt8) -> Bool {
        byte == UInt8(ascii: " ") || byte == UInt8(ascii: "\t")
    }
}
