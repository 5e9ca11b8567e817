import WiberBase

/// The result of scanning for the next line.
public enum LineStep {
    /// The line is incomplete; pass the same bytes again when more have arrived.
    case needMore
    /// An empty line, or the rest of a rejected one; drop `consumed` bytes without a reply.
    case skipped(consumed: Int)
    /// A request of `consumed` bytes; a caller that must wait may scan it again later.
    case request(LineRequest, consumed: Int)
    /// An invalid line; reply with the error and drop `consumed` bytes.
    case invalid(LineError, consumed: Int)
}

/// Finds the requests in a text-protocol client's byte stream, however that stream is split.
///
/// The scanner buffers nothing: the caller passes unconsumed bytes again, followed by new ones. A
/// line that is too long is rejected once and then skipped. The caller therefore never has to keep
/// more than ``LineLimits/lineLengthMax`` bytes and a line terminator.
public struct LineScanner: Sendable {
    private var isSkipping = false
    /// The length of the prefix known to have no line feed, so that no byte is searched twice.
    private var scanned = 0

    /// Creates a scanner at the start of a line.
    public init() {}

    /// Scans the next line of `bytes`, which must start at the first unconsumed byte.
    ///
    /// Each call handles one line, so a caller that does not consume a request gets it again.
    /// `payloadMax` is the maximum size of a message, in bytes.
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

    /// Waits for the end of the line, unless the line is already too long.
    ///
    /// The limit allows one extra byte, which may be the terminator's carriage return.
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
