import WiberBase

/// What the bytes at hand begin with.
public enum LineStep {
    /// A line that has not ended: offer the same bytes again once there are more behind them.
    case needMore
    /// Nothing to answer: an empty line, or a part of one that was refused already; skip `consumed`
    /// bytes and go on.
    case skipped(consumed: Int)
    /// A request; its line took `consumed` bytes. It may be offered again, if it has to wait.
    case request(LineRequest, consumed: Int)
    /// A line that is no request; skip `consumed` bytes.
    case invalid(LineError, consumed: Int)
}

/// Finds the requests in a client's bytes, whatever pieces they come in.
///
/// Keeps no bytes itself: the caller offers what is not consumed again, with more behind it. A line
/// that is too long is refused once and then skipped to its end in bounded memory: at most
/// ``LineLimits/lineLengthMax`` bytes and the line's end are ever left unconsumed.
public struct LineScanner: Sendable {
    private var isSkipping = false
    /// How far the bytes on offer are known to have no line end, so that none is looked at twice.
    private var scanned = 0

    /// At the start of a line.
    public init() {}

    /// Looks at the next line in `bytes`, which begins where the last step ended.
    ///
    /// A step is one line, so that a caller who does not consume a request finds it again.
    /// `payloadMax` is the longest message, in bytes.
    public mutating func next(
        in bytes: UnsafeRawBufferPointer,
        payloadMax: Int = LineLimits.payloadLengthMax
    ) -> LineStep {
        let end = ByteSearch.firstIndex(
            of: UInt8(ascii: "\n"),
            in: bytes,
            from: min(scanned, bytes.count)
        )
        scanned = 0
        guard let end else { return unended(bytes, payloadMax) }
        if isSkipping {
            isSkipping = false
            return .skipped(consumed: end + 1)
        }
        let hasReturn = end > 0 && bytes[end - 1] == UInt8(ascii: "\r")
        let line = UnsafeRawBufferPointer(rebasing: bytes[..<(hasReturn ? end - 1 : end)])
        if line.isEmpty { return .skipped(consumed: end + 1) }
        guard line.count <= payloadMax + LineLimits.controlLengthMax else {
            return .invalid(Self.tooLong(payloadMax), consumed: end + 1)
        }
        var parser = LineParser(line, payloadMax: payloadMax)
        do {
            return .request(try parser.parse(), consumed: end + 1)
        } catch {
            return .invalid(error, consumed: end + 1)
        }
    }

    /// Waits for the line's end, unless the line is too long already, whatever comes: its last byte
    /// may be a carriage return that does not count.
    private mutating func unended(_ bytes: UnsafeRawBufferPointer, _ payloadMax: Int) -> LineStep {
        if isSkipping, !bytes.isEmpty { return .skipped(consumed: bytes.count) }
        guard bytes.count > payloadMax + LineLimits.controlLengthMax + 1 else {
            scanned = bytes.count
            return .needMore
        }
        isSkipping = true
        return .invalid(Self.tooLong(payloadMax), consumed: bytes.count)
    }

    private static func tooLong(_ payloadMax: Int) -> LineError {
        LineError(
            code: .tooLong,
            text: "The line is too long. The limits are \(payloadMax) bytes for the message"
                + " (max_payload) and 4 KiB for the command."
        )
    }
}

/// Looks for a byte eight at a time.
package enum ByteSearch {
    /// For bytes that are seldom there: without a way out in the middle many are looked at at a time.
    @inline(__always)
    static func contains(_ bytes: UnsafeRawBufferPointer, where isWanted: (UInt8) -> Bool) -> Bool {
        var found: UInt8 = 0
        for place in bytes.indices { found |= isWanted(bytes[place]) ? 1 : 0 }
        return found != 0
    }

    package static func firstIndex(
        of byte: UInt8,
        in bytes: UnsafeRawBufferPointer,
        from start: Int
    ) -> Int? {
        let pattern = UInt64(byte) &* 0x0101_0101_0101_0101
        var offset = start
        while offset + 8 <= bytes.count {
            let word = bytes.loadUnaligned(fromByteOffset: offset, as: UInt64.self) ^ pattern
            // A zero byte in `word` is a match (Warren, Hacker's Delight, 6-1).
            let zeros = (word &- 0x0101_0101_0101_0101) & ~word & 0x8080_8080_8080_8080
            if zeros != 0 { return offset + UInt64(littleEndian: zeros).trailingZeroBitCount / 8 }
            offset += 8
        }
        while offset < bytes.count {
            if bytes[offset] == byte { return offset }
            offset += 1
        }
        return nil
    }
}
