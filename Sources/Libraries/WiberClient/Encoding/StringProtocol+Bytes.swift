/// Comparisons and splits of names, subjects and keys, which the server treats as bytes.
///
/// `==` equates texts that Unicode calls equivalent, and `split` misses a separator that a combining
/// mark follows.
extension StringProtocol {
    /// Returns whether both texts have the same bytes.
    package func hasSameBytes(as other: some StringProtocol) -> Bool {
        utf8.elementsEqual(other.utf8)
    }

    /// Returns whether this text sorts before another by its bytes.
    package func precedesInBytes(_ other: some StringProtocol) -> Bool {
        utf8.lexicographicallyPrecedes(other.utf8)
    }

    /// Splits the text at an ASCII character, and keeps the empty parts.
    package func parts(between separator: Unicode.Scalar, maxSplits: Int = .max) -> [String] {
        utf8.split(
            separator: UInt8(ascii: separator),
            maxSplits: maxSplits,
            omittingEmptySubsequences: false
        )
        .map { String(decoding: $0, as: UTF8.self) }
    }
}
