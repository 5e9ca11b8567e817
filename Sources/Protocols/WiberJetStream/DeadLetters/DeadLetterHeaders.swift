public import WiberBase
import WiberClientProtocols
public import WiberConsumer

/// The headers of a dead letter, and those of the message that a redrive makes of it.
public enum DeadLetterHeaders {
    private static let instructions = Header.all(with: .removedInDeadLetter)

    /// Returns the header block for the copy of a dead message.
    public static func letter(
        _ letter: DeadLetter,
        of message: Message,
        subject: UnsafeRawBufferPointer,
        topic: ByteString,
        consumer: ByteString
    ) -> [UInt8] {
        var lines = lines(of: message.body.headers).map { line in
            line.has(.id) || line.has(.deadLetter) ? Array(Header.deadOriginal.utf8) + line : line
        }
        if message.body.internalID == nil { lines.removeAll { $0.has(.redriveCount) } }
        // The text protocol sets an ID and an event time without headers.
        if message.body.headers == nil, let id = message.body.id {
            lines.append("\(Header.deadOriginal)\(Header.id): ".utf8 + id.filter { $0 >= 0x20 })
        }
        if let time = message.body.eventTime, !lines.contains(where: { $0.has(.eventTime) }) {
            lines.append(Array("\(Header.eventTime): \(time.rawValue)".utf8))
        }
        func add(_ header: Header, _ value: some Collection<UInt8>) {
            // A line break in a client's text would start a header of its choice.
            lines.append("\(header): ".utf8 + value.map { $0 < 0x20 ? 0x20 : $0 })
        }
        add(.deadReason, letter.cause.reason.utf8)
        if !letter.cause.text.isEmpty { add(.deadDetail, letter.cause.text.utf8) }
        add(.deadDeliveries, "\(letter.deliveries)".utf8)
        add(.deadTopic, topic.utf8)
        add(.deadConsumer, consumer.utf8)
        add(.deadSequence, "\(message.sequence)".utf8)
        add(.deadSubject, subject)
        add(.deadTime, message.time.apiText.utf8)
        return block(lines)
    }

    /// Returns the header block with which a dead letter goes back to its topic.
    public static func redriven(_ letter: MessageBody) -> [UInt8] {
        let earlier = letter.headers.flatMap {
            NATSHeaders.value(of: .redriveCount, in: $0)
        }
        let count = earlier.flatMap { UInt32(String(decoding: $0, as: UTF8.self)) } ?? 0
        let kept = lines(of: letter.headers).compactMap { line -> [UInt8]? in
            guard line.has(.deadOriginal) else {
                return line.has(.deadLetter) || line.has(.redriveCount) ? nil : line
            }
            let original = Array(line.dropFirst(Header.deadOriginal.utf8.count))
            return original.has(.id) || original.has(.deadLetter) ? original : nil
        }
        return block(kept + [Array("\(Header.redriveCount): \(UInt64(count) + 1)".utf8)])
    }

    /// Returns the lines after the version, without the instructions.
    private static func lines(of headers: UnsafeRawBufferPointer?) -> [[UInt8]] {
        guard let headers else { return [] }
        return headers.split(separator: UInt8(ascii: "\n")).dropFirst()
            .map { Array($0.last == UInt8(ascii: "\r") ? $0.dropLast() : $0) }
            .filter { line in !line.isEmpty && !instructions.contains(where: line.has) }
    }

    private static func block(_ lines: [[UInt8]]) -> [UInt8] {
        var block = Array("NATS/1.0\r\n".utf8)
        for line in lines { block += line + "\r\n".utf8 }
        return block + "\r\n".utf8
    }
}

extension [UInt8] {
    fileprivate func has(_ header: Header) -> Bool { withUnsafeBytes { $0[...].isHeader(header) } }
}
