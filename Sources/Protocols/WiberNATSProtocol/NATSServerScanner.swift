/// A message that a server delivers; byte ranges are borrowed from its bytes.
public struct NATSDelivery {
    /// The subject to which the message was published.
    public var subject: UnsafeRawBufferPointer
    /// The subscription ID that the client chose.
    public var sid: UnsafeRawBufferPointer
    /// The reply subject.
    public var reply: UnsafeRawBufferPointer?
    /// The header block with its empty line; `nil` for `MSG`.
    public var headers: UnsafeRawBufferPointer?
    /// The application's data.
    public var payload: UnsafeRawBufferPointer

    /// The three-digit status after `NATS/1.0` in the headers, such as 503, if there is one.
    public var status: Int? {
        guard let headers, headers.count >= 12, headers[8] == UInt8(ascii: " ") else { return nil }
        let digits = headers[9..<12]
        guard digits.allSatisfy({ $0 >= UInt8(ascii: "0") && $0 <= UInt8(ascii: "9") }) else {
            return nil
        }
        return digits.reduce(0) { $0 * 10 + Int($1 - UInt8(ascii: "0")) }
    }
}

/// An operation from a NATS server.
public enum NATSServerOperation {
    /// `INFO {…}`: the JSON.
    case info(UnsafeRawBufferPointer)
    /// `MSG` and `HMSG`
    case message(NATSDelivery)
    /// `PING`
    case ping
    /// `PONG`
    case pong
    /// `+OK`
    case ok
    /// `-ERR '…'`: the text between the quotes.
    case error(UnsafeRawBufferPointer)
}

/// The result of scanning for a NATS server's next operation.
public enum NATSServerStep {
    /// The operation is incomplete; pass the same bytes again when more have arrived.
    case needMore
    /// An operation of `consumed` bytes.
    case operation(NATSServerOperation, consumed: Int)
    /// The input is not valid NATS protocol.
    case failed
}

/// Finds the operations in a NATS server's byte stream, however that stream is split.
public enum NATSServerScanner {
    /// The maximum size of a line in bytes, enough for an INFO that lists many servers.
    public static let lineMax = 64 << 10
    /// The maximum size of a message in bytes, which fits a payload of 64 MiB in base64.
    public static let messageMax = 96 << 20

    /// Scans the next operation of `bytes`, which must start at the first unconsumed byte.
    public static func next(in bytes: UnsafeRawBufferPointer) -> NATSServerStep {
        guard bytes.count >= 5 else { return bytes.isEmpty ? .needMore : start(bytes) }
        switch bytes.loadUnaligned(as: UInt32.self).littleEndian {
        case 0x2047_534d: return message(bytes, hasHeaders: false)  // "MSG "
        case 0x4753_4d48 where bytes[4] == UInt8(ascii: " "):  // "HMSG"
            return message(bytes, hasHeaders: true)
        default: return line(bytes)
        }
    }

    /// Checks whether input shorter than any operation is a prefix of one.
    private static func start(_ bytes: UnsafeRawBufferPointer) -> NATSServerStep {
        if bytes.count == 5, bytes.starts(with: "+OK\r\n".utf8) {
            return .operation(.ok, consumed: 5)
        }
        let verbs = ["MSG ", "HMSG ", "INFO ", "PING\r", "PONG\r", "+OK\r\n", "-ERR "]
        let mayBecome = verbs.contains { $0.utf8.starts(with: bytes) }
        return mayBecome ? .needMore : .failed
    }

    private static func line(_ bytes: UnsafeRawBufferPointer) -> NATSServerStep {
        let longest = UnsafeRawBufferPointer(rebasing: bytes.prefix(lineMax))
        guard let end = longest.firstIndex(of: UInt8(ascii: "\n")) else {
            return bytes.count < lineMax ? .needMore : .failed
        }
        let hasReturn = end > 0 && bytes[end - 1] == UInt8(ascii: "\r")
        let line = UnsafeRawBufferPointer(rebasing: bytes[..<(hasReturn ? end - 1 : end)])
        let operation: NATSServerOperation
        if line.elementsEqual("PING".utf8) {
            operation = .ping
        } else if line.elementsEqual("PONG".utf8) {
            operation = .pong
        } else if line.elementsEqual("+OK".utf8) {
            operation = .ok
        } else if line.starts(with: "INFO ".utf8) {
            operation = .info(UnsafeRawBufferPointer(rebasing: line[5...]))
        } else if line.starts(with: "-ERR ".utf8) {
            operation = .error(UnsafeRawBufferPointer(rebasing: line[5...]).withoutQuotes)
        } else {
            return .failed
        }
        return .operation(operation, consumed: end + 1)
    }

    /// `MSG <subject> <sid> [reply] <#total>`, `HMSG <subject> <sid> [reply] <#headers> <#total>`.
    private static func message(
        _ bytes: UnsafeRawBufferPointer,
        hasHeaders: Bool
    ) -> NATSServerStep {
        var line = Words(bytes: bytes, position: hasHeaders ? 5 : 4)
        guard let subject = line.next(), let sid = line.next(), var size = line.next() else {
            return line.isIncomplete ? .needMore : .failed
        }
        // The optional words before the size. An array would cost an allocation for each message.
        var (earlier, later): (Range<Int>?, Range<Int>?) = (nil, nil)
        while !line.hasEnded {
            guard earlier == nil, let word = line.next() else {
                return line.isIncomplete ? .needMore : .failed
            }
            (earlier, later, size) = (later, size, word)
        }
        var headers = 0
        if hasHeaders {
            guard let word = later, let length = number(bytes, word) else { return .failed }
            (earlier, later) = (nil, earlier)
            headers = length
        }
        guard earlier == nil, let total = number(bytes, size), headers <= total else {
            return .failed
        }
        let start = line.position
        guard bytes.count >= start + total + 2 else { return .needMore }
        guard bytes[start + total] == UInt8(ascii: "\r"),
            bytes[start + total + 1] == UInt8(ascii: "\n")
        else { return .failed }
        let delivery = NATSDelivery(
            subject: UnsafeRawBufferPointer(rebasing: bytes[subject]),
            sid: UnsafeRawBufferPointer(rebasing: bytes[sid]),
            reply: later.map { UnsafeRawBufferPointer(rebasing: bytes[$0]) },
            headers: hasHeaders
                ? UnsafeRawBufferPointer(rebasing: bytes[start..<start + headers]) : nil,
            payload: UnsafeRawBufferPointer(rebasing: bytes[start + headers..<start + total])
        )
        return .operation(.message(delivery), consumed: start + total + 2)
    }

    private static func number(_ bytes: UnsafeRawBufferPointer, _ word: Range<Int>) -> Int? {
        guard word.count <= 9 else { return nil }
        var number = 0
        for byte in bytes[word] {
            guard byte >= UInt8(ascii: "0"), byte <= UInt8(ascii: "9") else { return nil }
            number = number * 10 + Int(byte - UInt8(ascii: "0"))
        }
        return number <= messageMax ? number : nil
    }

    /// Splits a control line at runs of spaces.
    private struct Words {
        let bytes: UnsafeRawBufferPointer
        var position: Int
        /// Whether the last token ended the line; `position` is then after the line.
        var hasEnded = false
        var isIncomplete = false

        mutating func next() -> Range<Int>? {
            guard !hasEnded else { return nil }
            let limit = min(bytes.count, NATSServerScanner.lineMax)
            while position < limit, bytes[position] == UInt8(ascii: " ") { position += 1 }
            let start = position
            // Servers pass on subjects with any other control character.
            while position < limit, case let byte = bytes[position],
                byte > 32 || byte != 32 && byte != 13 && byte != 10 && byte != 9
            { position += 1 }
            guard position + 1 < limit else {
                isIncomplete = limit < NATSServerScanner.lineMax
                return nil
            }
            guard position > start else { return nil }
            let word = start..<position
            switch bytes[position] {
            case UInt8(ascii: " "): position += 1
            case UInt8(ascii: "\r") where bytes[position + 1] == UInt8(ascii: "\n"):
                hasEnded = true
                position += 2
            default: return nil
            }
            return word
        }
    }
}

extension UnsafeRawBufferPointer {
    fileprivate var withoutQuotes: UnsafeRawBufferPointer {
        guard count >= 2, first == UInt8(ascii: "'"), last == UInt8(ascii: "'") else { return self }
        return UnsafeRawBufferPointer(rebasing: self[1..<count - 1])
    }
}
