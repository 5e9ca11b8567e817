import WiberBase

/// The fast path for publishes in the canonical form that client libraries write.
extension NATSScanner {
    /// Scans a publish whose control line is upper case, has single spaces and ends in CR LF.
    ///
    /// - Returns: `nil` for any other or incomplete line, which
    ///   ``next(in:takesHeaders:payloadMax:)`` then parses in full.
    static func quickPublish(
        in bytes: UnsafeRawBufferPointer,
        takesHeaders: Bool,
        payloadMax: Int
    ) -> NATSStep? {
        guard bytes.count > 5 else { return nil }
        let hasHeaders: Bool
        switch bytes.loadUnaligned(as: UInt32.self).littleEndian {
        case 0x2042_5550: hasHeaders = false  // "PUB "
        case 0x4255_5048 where bytes[4] == UInt8(ascii: " ") && takesHeaders:  // "HPUB"
            hasHeaders = true
        default: return nil
        }
        let verb = hasHeaders ? 5 : 4
        let limit = min(bytes.count, verb + NATSLimits.controlLineMax)
        var line = QuickLine(bytes: bytes, position: verb, limit: limit)
        guard let subject = line.word(), !line.isAtEnd, let second = line.word() else { return nil }
        var reply: Range<Int>?
        var size = second
        var headers: UInt64 = 0
        if hasHeaders {
            guard !line.isAtEnd, let third = line.word() else { return nil }
            var first = second
            size = third
            if !line.isAtEnd {
                guard let last = line.word() else { return nil }
                (reply, first, size) = (second, third, last)
            }
            guard let length = number(bytes, first) else { return nil }
            headers = length
        } else if !line.isAtEnd {
            guard let third = line.word() else { return nil }
            (reply, size) = (second, third)
        }
        guard line.isAtEnd, let end = line.end, let total = number(bytes, size) else { return nil }
        return publish(
            subject: UnsafeRawBufferPointer(rebasing: bytes[subject]),
            reply: reply.map { UnsafeRawBufferPointer(rebasing: bytes[$0]) },
            headers: headers,
            total: total,
            payloadMax: payloadMax,
            bytes,
            after: end
        )
    }

    private static func number(_ bytes: UnsafeRawBufferPointer, _ range: Range<Int>) -> UInt64? {
        number(UnsafeRawBufferPointer(rebasing: bytes[range]))
    }

    /// Splits a control line at single spaces.
    private struct QuickLine {
        let bytes: UnsafeRawBufferPointer
        var position: Int
        let limit: Int
        /// Whether the last token ended the line.
        var isAtEnd = false

        /// Returns the next token, or `nil` unless a space or carriage return follows it.
        mutating func word() -> Range<Int>? {
            let start = position
            skipToken()
            guard position < limit, position > start else { return nil }
            let word = start..<position
            switch bytes[position] {
            case UInt8(ascii: " "): break
            case UInt8(ascii: "\r"): isAtEnd = true
            default: return nil
            }
            position += 1
            return word
        }

        /// Advances to the next space or control character, or else to the limit.
        @inline(__always)
        private mutating func skipToken() {
            while position + 8 <= limit {
                let word = bytes.loadUnaligned(fromByteOffset: position, as: UInt64.self)
                    .littleEndian
                // The lowest bit marks the first byte below 0x21 (Warren, Hacker's Delight, 6-1).
                let ends = (word &- 0x2121_2121_2121_2121) & ~word & 0x8080_8080_8080_8080
                position += ends.trailingZeroBitCount / 8
                if ends != 0 { return }
            }
            while position < limit, bytes[position] > UInt8(ascii: " ") { position += 1 }
        }

        /// The offset after the line feed, or `nil` if no line feed follows.
        var end: Int? {
            position < bytes.count && bytes[position] == UInt8(ascii: "\n") ? position + 1 : nil
        }
    }
}
