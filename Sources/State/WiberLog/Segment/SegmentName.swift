import WiberBase

/// The name of a segment file: its first index and sequence, its compaction count, and whether it
/// is compressed (`….1.seg`, `….2z.seg`).
///
/// A compacted file gets a new name, so a read that was planned for the old file never sees the new
/// one. Among files with the same first index, the one with the highest count is valid.
struct SegmentName: Equatable, Sendable {
    /// The suffix of a file that is still being written, and is not part of the log.
    static let unfinished = ".new"
    /// The suffix of a damaged file that has been replaced.
    static let damaged = ".bad"

    var baseIndex: LogIndex
    var baseSequence: Sequence
    var generation: UInt32 = 0
    var isCompressed = false

    init(_ header: SegmentHeader) {
        baseIndex = header.baseIndex
        baseSequence = header.baseSequence
        generation = header.generation
        isCompressed = header.isCompressed
    }

    /// Parses a name in the form that ``text`` produces.
    init?(_ name: some StringProtocol) {
        var rest = Substring(name).utf8
        guard let index = Self.takePadded(&rest), index > 0, Self.take("-", &rest),
            let sequence = Self.takePadded(&rest), Self.take(".", &rest)
        else { return nil }
        baseIndex = LogIndex(index)
        baseSequence = Sequence(sequence)
        if let generation = Self.takeNumber(&rest) {
            self.generation = generation
            isCompressed = Self.take("z", &rest)
            guard Self.take(".", &rest) else { return nil }
        }
        guard rest.elementsEqual("seg".utf8) else { return nil }
    }

    /// Parses the last component of a path.
    init?(path: String) {
        let slash = path.utf8.lastIndex(of: UInt8(ascii: "/"))
        self.init(path[(slash.map(path.utf8.index(after:)) ?? path.startIndex)...])
    }

    var text: String {
        let base = Self.padded(baseIndex.rawValue) + "-" + Self.padded(baseSequence.rawValue)
        let form = isCompressed ? "z" : ""
        return base + (generation == 0 ? ".seg" : ".\(generation)\(form).seg")
    }

    /// Whether a file is a segment or a checkpoint, even an unfinished or replaced one, or a summary.
    static func isOurs(_ name: String) -> Bool {
        SegmentName(name) != nil || isLeftOver(name) || SubjectSummary.segment(of: name) != nil
            || name == CheckpointFile.name || name == CheckpointFile.name + unfinished
    }

    /// Whether a file is an unfinished or replaced segment.
    static func isLeftOver(_ name: String) -> Bool {
        for suffix in [unfinished, damaged] where name.hasSuffix(suffix) {
            return SegmentName(name.dropLast(suffix.count)) != nil
        }
        return false
    }

    private static let digits = 20

    private static func padded(_ value: UInt64) -> String {
        let text = String(value)
        return String(repeating: "0", count: digits - text.count) + text
    }

    // MARK: Parsing

    private static func take(_ byte: Unicode.Scalar, _ rest: inout Substring.UTF8View) -> Bool {
        guard rest.first == UInt8(ascii: byte) else { return false }
        rest = rest.dropFirst()
        return true
    }

    private static func takeDigit(_ rest: inout Substring.UTF8View) -> UInt64? {
        guard let byte = rest.first, (UInt8(ascii: "0")...UInt8(ascii: "9")).contains(byte) else {
            return nil
        }
        rest = rest.dropFirst()
        return UInt64(byte - UInt8(ascii: "0"))
    }

    /// Consumes a number in the form that ``padded(_:)`` produces.
    private static func takePadded(_ rest: inout Substring.UTF8View) -> UInt64? {
        var value: UInt64 = 0
        for _ in 0..<digits {
            guard let digit = takeDigit(&rest) else { return nil }
            let (tens, isTooMuch) = value.multipliedReportingOverflow(by: 10)
            let (sum, isTooLarge) = tens.addingReportingOverflow(digit)
            guard !isTooMuch, !isTooLarge else { return nil }
            value = sum
        }
        return value
    }

    /// Consumes a number without leading zeros, or nothing if there is none.
    private static func takeNumber(_ rest: inout Substring.UTF8View) -> UInt32? {
        var (left, value) = (rest, UInt64(0))
        while let digit = takeDigit(&left) {
            guard value > 0 || digit > 0, value <= UInt64(UInt32.max) / 10 else { return nil }
            value = value * 10 + digit
        }
        guard value > 0, let number = UInt32(exactly: value) else { return nil }
        rest = left
        return number
    }
}

/// The space that each chunk occupies in a segment.
///
/// In a flushed segment, each chunk occupies its original length. Offsets are therefore equal on
/// all replicas, even on one that received a chunk without its erased bodies. In a compacted
/// segment, each chunk occupies only its stored bytes.
enum ChunkSpacing: Hashable, Sendable {
    case asMade
    case asStored

    func length(_ chunk: ChunkHeader) -> Int {
        Int(self == .asMade ? chunk.length : chunk.storedLength)
    }
}
