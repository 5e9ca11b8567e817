import WiberBase

/// The result of scanning for the next operation of a leaf node connection.
public enum LeafStep {
    /// The operation is incomplete; `size` is its size in bytes, if that is known.
    case needMore(size: Int?)
    /// An operation of `consumed` bytes.
    case operation(LeafOperation, consumed: Int)
    /// A protocol error; the connection must be closed.
    case failed(NATSFailure)
}

/// Finds the operations in the byte stream of a leaf node connection, however that is split.
///
/// Like ``NATSScanner``, it has no state. No subject or queue name that it returns is empty, longer
/// than ``NATSLimits/controlLineMax``, or has white space.
public enum LeafScanner {
    private typealias Bytes = UnsafeRawBufferPointer

    /// Scans the next operation of `bytes`, which must start at the first unconsumed byte.
    ///
    /// A message of more than `payloadMax` bytes fails as soon as its first line is complete.
    public static func next(in bytes: UnsafeRawBufferPointer, payloadMax: Int) -> LeafStep {
        let searched = Bytes(rebasing: bytes.prefix(LeafLimits.lineMax))
        guard !bytes.isEmpty else { return .needMore(size: nil) }
        guard let end = ByteSearch.firstIndex(of: UInt8(ascii: "\n"), in: searched, from: 0) else {
            return bytes.count < LeafLimits.lineMax ? .needMore(size: nil) : .failed(.controlLine)
        }
        let hasReturn = end > 0 && bytes[end - 1] == UInt8(ascii: "\r")
        let whole = Bytes(rebasing: bytes[..<(hasReturn ? end - 1 : end)])
        let length =
            whole.firstIndex { NATSScanner.isSpace($0) || $0 == UInt8(ascii: "{") } ?? whole.count
        let (verb, line) = (Bytes(rebasing: whole[..<length]), trimmed(whole[length...]))
        // A carriage return would be copied into MSG, where clients may take it for a line end.
        guard !line.contains(UInt8(ascii: "\r")) else { return .failed(.silent) }
        if isVerb(verb, "LMSG") || isVerb(verb, "HMSG") {
            return message(
                line,
                hasHeaders: isVerb(verb, "HMSG"),
                payloadMax,
                bytes,
                after: end + 1
            )
        }
        if isVerb(verb, "LS+") || isVerb(verb, "LS-") {
            return interest(Arguments(line), isWanted: isVerb(verb, "LS+"))
                .map { .operation($0, consumed: end + 1) } ?? .failed(.silent)
        }
        return other(verb, line).map { .operation($0, consumed: end + 1) }
            ?? .failed(.unknownOperation)
    }

    private typealias Arguments = NATSScanner.Arguments

    private static func other(_ verb: Bytes, _ line: Bytes) -> LeafOperation? {
        if isVerb(verb, "PING") { return .ping }
        if isVerb(verb, "PONG") { return .pong }
        if isVerb(verb, "INFO") { return .info(line) }
        if isVerb(verb, "CONNECT") { return .connect(line) }
        if isVerb(verb, "-ERR") { return .error(line) }
        return isVerb(verb, "+OK") ? .ignored : nil
    }

    private static func interest(_ words: Arguments, isWanted: Bool) -> LeafOperation? {
        guard words.count == 1 || words.count == (isWanted ? 3 : 2), isShort(words[0]) else {
            return nil
        }
        guard words.count > 1 else {
            return .interest(subject: words[0], queue: nil, weight: isWanted ? 1 : 0)
        }
        guard isShort(words[1]), let given = isWanted ? NATSScanner.number(words[2]) : 0 else {
            return nil
        }
        // nats-server counts a weight of 0 as one member.
        let weight = isWanted ? max(1, min(Int(given), LeafLimits.weightMax)) : 0
        return .interest(subject: words[0], queue: words[1], weight: weight)
    }

    private static func message(
        _ line: Bytes,
        hasHeaders: Bool,
        _ payloadMax: Int,
        _ bytes: Bytes,
        after end: Int
    ) -> LeafStep {
        var rest = line
        let subject = takeFirst(&rest)
        guard let total = NATSScanner.number(takeLast(&rest)),
            let headers = hasHeaders ? NATSScanner.number(takeLast(&rest)) : 0
        else { return .failed(.silent) }
        var reply: Bytes? = rest.isEmpty ? nil : takeFirst(&rest)
        if let sign = reply, !rest.isEmpty {
            guard isVerb(sign, "+") || isVerb(sign, "|") else { return .failed(.silent) }
            reply = isVerb(sign, "+") ? takeFirst(&rest) : nil
        }
        let step = NATSScanner.publish(
            subject: subject,
            reply: reply,
            headers: headers,
            total: total,
            payloadMax: payloadMax,
            bytes,
            after: end
        )
        switch step {
        case .needMore: return .needMore(size: end + Int(total) + 2)
        case .failed(let failure): return .failed(failure)
        case .operation(let operation, let consumed):
            guard case .publish(let publish) = operation else { return .failed(.silent) }
            var message = LeafMessage(publish: publish, target: nil, queues: rest)
            if let reply, let sign = storedSubjectSign(in: reply) {
                message.target = subject
                message.publish.subject = Bytes(rebasing: reply[(sign + 1)...])
                message.publish.reply = Bytes(rebasing: reply[..<sign])
            }
            guard isShort(subject), isShort(message.publish.subject),
                message.publish.reply.map(isShort) != false
            else { return .failed(.controlLine) }
            return .operation(.message(message), consumed: consumed)
        }
    }

    /// The position of the `@` that follows an ack subject, whose names may have one too.
    private static func storedSubjectSign(in reply: Bytes) -> Int? {
        guard LeafWriter.isAcknowledgement(reply) else { return nil }
        var dots = 0
        for index in reply.indices.dropLast() {
            if reply[index] == UInt8(ascii: ".") { dots += 1 }
            if reply[index] == UInt8(ascii: "@"), dots >= 8 { return index }
        }
        return nil
    }

    // MARK: Words

    private static func isShort(_ word: Bytes) -> Bool { word.count <= NATSLimits.controlLineMax }

    private static func isVerb(_ word: Bytes, _ verb: StaticString) -> Bool {
        word.count == verb.utf8CodeUnitCount
            && word.indices.allSatisfy { index in
                let isLower = word[index] >= UInt8(ascii: "a") && word[index] <= UInt8(ascii: "z")
                return word[index] - (isLower ? 32 : 0) == verb.utf8Start[index]
            }
    }

    private static func trimmed(_ text: Slice<Bytes>) -> Bytes {
        var text = text.drop(while: NATSScanner.isSpace)
        while text.last.map(NATSScanner.isSpace) == true { text = text.dropLast() }
        return Bytes(rebasing: text)
    }

    private static func takeFirst(_ text: inout Bytes) -> Bytes {
        let end = text.firstIndex(where: NATSScanner.isSpace) ?? text.count
        defer { text = trimmed(text[end...]) }
        return Bytes(rebasing: text[..<end])
    }

    private static func takeLast(_ text: inout Bytes) -> Bytes {
        let start = text.lastIndex(where: NATSScanner.isSpace).map { $0 + 1 } ?? 0
        defer { text = trimmed(text[..<start]) }
        return Bytes(rebasing: text[start...])
    }
}
