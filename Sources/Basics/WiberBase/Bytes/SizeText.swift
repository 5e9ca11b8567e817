/// Sizes with a unit, such as `1048576`, `10GiB` or `500 MB`.
public enum SizeText {
    /// The units that ``format(bytes:)`` uses, largest first.
    private static let units: [(name: String, factor: UInt64)] = [
        ("TiB", 1 << 40), ("TB", 1_000_000_000_000), ("GiB", 1 << 30), ("GB", 1_000_000_000),
        ("MiB", 1 << 20), ("MB", 1_000_000), ("KiB", 1 << 10), ("KB", 1_000),
    ]
    private static let shortUnits: [(name: String, factor: UInt64)] = [
        ("T", 1 << 40), ("G", 1 << 30), ("M", 1 << 20), ("K", 1 << 10), ("B", 1), ("", 1),
    ]

    /// Returns the number of bytes, whatever the case of the unit.
    ///
    /// - Returns: `nil` for fractions, signs, other invalid text, and values above `Int64.max`.
    public static func parse(_ text: some Collection<UInt8>) -> UInt64? {
        let digits = text.prefix(while: DurationText.isDigit)
        let name = text[digits.endIndex...].drop { $0 == UInt8(ascii: " ") }
        // Clearing this bit turns an ASCII letter, and nothing else, into a capital letter.
        let unit = (units + shortUnits).first {
            $0.name.utf8.elementsEqual(name) { $0 & ~0x20 == $1 & ~0x20 }
        }
        guard let unit, let number = UInt64(String(decoding: digits, as: UTF8.self)) else {
            return nil
        }
        let (product, overflow) = number.multipliedReportingOverflow(by: unit.factor)
        return overflow || product > UInt64(Int64.max) ? nil : product
    }

    /// Formats a size in the largest unit that loses no precision.
    public static func format(bytes: UInt64) -> String {
        let unit = units.first { bytes >= $0.factor && bytes.isMultiple(of: $0.factor) }
        return unit.map { "\(bytes / $0.factor)\($0.name)" } ?? "\(bytes)"
    }
}
