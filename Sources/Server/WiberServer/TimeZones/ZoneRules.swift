/// The offsets from UTC of one time zone, as its TZif file gives them (RFC 9636).
///
/// A file has two blocks and a footer. The second block and the footer exist from version 2 on, and
/// that block has times of 8 bytes instead of 4. Integers are big-endian.
///
///     size    field
///     4       magic        "TZif"
///     16      version      0 or a digit, and 15 unused bytes
///     6 × 4   counts       of UT flags, standard flags, leap seconds, times, types and characters
///     n × 4   times        at which the type changes, ascending
///     n       type indexes
///     m × 6   types        an offset of 4 bytes, a flag, and the index of an abbreviation
///     ...     the rest     abbreviations, leap seconds and flags
///
/// The footer is a ``YearlyRule`` between two line feeds, for the times after the last change.
struct ZoneRules: Equatable, Sendable {
    private struct Change: Equatable {
        let time: Int
        let offset: Int
    }

    /// Reads from the front of a file, and returns `nil` at its end.
    private struct Reader {
        var rest: ArraySlice<UInt8>

        mutating func take(_ count: Int) -> ArraySlice<UInt8>? {
            guard (0...rest.count).contains(count) else { return nil }
            defer { rest = rest.dropFirst(count) }
            return rest.prefix(count)
        }

        /// Reads a signed integer.
        mutating func number(size: Int) -> Int? {
            take(size).map { $0.reduce($0.first ?? 0 < 0x80 ? 0 : -1) { $0 << 8 | Int($1) } }
        }
    }

    /// The largest offset in seconds, in either direction.
    static let offsetMax = 86_400
    /// The start of 2020; no schedule runs earlier, so the changes before it need no memory.
    private static let horizon = 1_577_836_800

    /// The offset before the first change.
    private var initial = 0
    private var changes: [Change] = []
    private var yearly: YearlyRule?

    /// Parses a file, or returns `nil` if it is damaged or counts leap seconds.
    init?(_ bytes: [UInt8]) {
        var reader = Reader(rest: bytes[...])
        let isVersion1 = bytes.dropFirst(4).first == 0
        guard readBlock(&reader, timeSize: 4, isSkipped: !isVersion1) else { return nil }
        guard !isVersion1 else { return }
        guard readBlock(&reader, timeSize: 8), reader.rest.popFirst() == 10,
            reader.rest.popLast() == 10
        else { return nil }
        guard !reader.rest.isEmpty else { return }
        guard let rule = YearlyRule(reader.rest) else { return nil }
        yearly = rule
    }

    /// Reads the changes in a block, and returns whether it is valid.
    private mutating func readBlock(
        _ reader: inout Reader,
        timeSize: Int,
        isSkipped: Bool = false
    ) -> Bool {
        guard reader.take(20)?.starts(with: "TZif".utf8) == true else { return false }
        let counts = (0..<6).compactMap { _ in reader.number(size: 4) }
        guard counts.count == 6, counts.allSatisfy({ $0 >= 0 }), counts[2] == 0, counts[4] > 0,
            var times = reader.take(counts[3] * timeSize).map(Reader.init),
            let indexes = reader.take(counts[3]),
            var types = reader.take(counts[4] * 6).map(Reader.init),
            reader.take(counts[5] + counts[0] + counts[1]) != nil
        else { return false }
        guard !isSkipped else { return true }
        var offsets: [Int] = []
        while let offset = types.number(size: 4), types.take(2) != nil { offsets.append(offset) }
        guard offsets.allSatisfy({ abs($0) <= Self.offsetMax }) else { return false }
        initial = offsets[0]
        var previous = Int.min
        for index in indexes.lazy.map(Int.init) {
            guard let time = times.number(size: timeSize), time >= previous, index < offsets.count
            else { return false }
            previous = time
            if time < Self.horizon {
                initial = offsets[index]
            } else {
                changes.append(Change(time: time, offset: offsets[index]))
            }
        }
        return true
    }

    /// Returns the seconds by which the zone is ahead of UTC at a Unix time from 2020 on.
    func offset(at time: Int) -> Int {
        var later = changes.indices
        while !later.isEmpty {
            let middle = later.lowerBound + later.count / 2
            later = changes[middle].time > time ? later[..<middle] : later[(middle + 1)...]
        }
        let passed = later.lowerBound
        if passed == changes.count, let yearly { return yearly.offset(at: time) }
        return passed == 0 ? initial : changes[passed - 1].offset
    }
}
