/// Comparisons and splits of names, subjects and keys, which the server treats as bytes.
///
/// `==` equates texts that Unicode calls equivalent, and `split` misses a separator that a combining
/// mark follows.
extension StringProtocol {
    /// Returns whether both texts have the same bytes.
    package func hasSameBytes(as other: some StringProtocol) -> Bool {
        utf8.count == other.utf8.count
            && (withBytes(and: other) { $0.elementsEqual($1) } ?? utf8.elementsEqual(other.utf8))
    }

    /// Returns whether this text sorts before another by its bytes.
    package func precedesInBytes(_ other: some StringProtocol) -> Bool {
        withBytes(and: other) { $0.lexicographicallyPrecedes($1) }
            ?? utf8.lexicographicallyPrecedes(other.utf8)
    }

    /// Lends the storage of both texts, which is much faster than their views; `nil` without one.
    private func withBytes(
        and other: some StringProtocol,
        _ compare: (UnsafeBufferPointer<UInt8>, UnsafeBufferPointer<UInt8>) -> Bool
    ) -> Bool? {
        utf8.withContiguousStorageIfAvailable { own in
            other.utf8.withContiguousStorageIfAvailable { compare(own, $0) }
        }.flatMap { $0 }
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
