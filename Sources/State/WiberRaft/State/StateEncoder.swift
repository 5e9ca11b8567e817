/// Serializes a state so that equal states have equal bytes.
///
/// Numbers are varints with seven bits per byte, lowest first. The caller must write a list's
/// length before its elements.
package struct StateEncoder: Sendable {
    /// The output so far.
    package private(set) var bytes: [UInt8] = []

    /// Creates an empty encoder.
    package init() {}

    /// Writes a number as a varint.
    package mutating func number(_ value: UInt64) {
        var rest = value
        while rest >= 0x80 {
            bytes.append(UInt8(truncatingIfNeeded: rest) | 0x80)
            rest >>= 7
        }
        bytes.append(UInt8(truncatingIfNeeded: rest))
    }

    /// Writes a count, treating a negative value as zero.
    package mutating func count(_ value: Int) { number(UInt64(max(0, value))) }

    /// Writes a Boolean as one byte.
    package mutating func flag(_ value: Bool) { bytes.append(value ? 1 : 0) }
}
