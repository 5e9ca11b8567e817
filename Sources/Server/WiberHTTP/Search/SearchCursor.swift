/// The part of a search that remains, which the client keeps between pages.
///
/// Its text is `LOW.HIGH.SPAN.TAG`. The client can forge it, so it is never a permission.
struct SearchCursor: Equatable, Sendable, CustomStringConvertible {
    /// The sequences that remain, inclusive.
    var low, high: UInt64
    /// The number of sequences that the next step of a backward search tries to cover.
    var span: UInt64 = 64
    /// Proves to the node that issued it that the search is already in its audit log.
    var tag = ""

    /// The number of sequences that remain.
    var count: UInt64 { low > high ? 0 : high - low + 1 }
    var description: String { "\(low).\(high).\(span).\(tag)" }
}

extension SearchCursor {
    init?(_ text: String) {
        let parts = text.split(separator: ".", omittingEmptySubsequences: false)
        let numbers = parts.prefix(3).compactMap { UInt64($0) }
        guard parts.count == 4, numbers.count == 3,
            numbers.allSatisfy((1...SearchQuery.sequenceMax).contains)
        else { return nil }
        self.init(low: numbers[0], high: numbers[1], span: numbers[2], tag: String(parts[3]))
    }
}
