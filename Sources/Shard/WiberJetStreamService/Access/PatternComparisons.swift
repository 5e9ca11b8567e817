import WiberBase
import WiberShardContext
import WiberSubject

/// Compares a user's rules with the subjects of topics, within a limit on the work of one request.
///
/// A tenant chooses the numbers of topics, subjects and filters, and their product has no useful
/// bound. Once the limit is reached, everything counts as denied.
final class PatternComparisons {
    /// The limit, in the units of the ``WorkMeter``, which is about a million comparisons.
    private static let workMax = 40 << 20
    private static let comparison = 32

    private let meter: WorkMeter
    private var work = 0
    /// The user's denied patterns and those that they are republished on, once they are known.
    private var denied: [[UInt8]]?

    init(_ meter: WorkMeter) { self.meter = meter }

    var isExhausted: Bool { work > Self.workMax }

    func charge(comparisons count: Int, bytes: Int = 0) {
        work += count * Self.comparison + bytes
        meter.charge(bytes: count * Self.comparison + bytes)
    }

    /// Returns the denied patterns, which only the first call has to `find`.
    func denied(_ find: () -> [[UInt8]]) -> [[UInt8]] {
        let patterns = denied ?? find()
        denied = patterns
        return patterns
    }

    /// Returns the first of `others` that overlaps a pattern, or any of them after the limit.
    func first(of others: [[UInt8]], overlapping pattern: [UInt8]) -> [UInt8]? {
        var cost = 0
        defer { charge(comparisons: 0, bytes: cost) }
        let left = Self.workMax - work
        return pattern.withUnsafeBytes { pattern in
            others.first { other in
                cost += Self.comparison
                return cost > left
                    || other.withUnsafeBytes { Subject.overlaps(pattern, $0, compared: &cost) }
            }
        }
    }

    /// Refuses filters that overlap a hidden pattern; an empty filter or list selects all messages.
    func check(
        _ filters: [ByteString],
        against hidden: [[UInt8]],
        in topic: ByteString
    ) throws(Forbidden) {
        for filter in filters.isEmpty ? [""] : filters {
            let isValid = filter.utf8.withUnsafeBytes(Subject.isValid)
            let denied = isValid ? first(of: hidden, overlapping: filter.utf8) : hidden.first
            try checkLimit()
            if let denied { throw Forbidden(reading: denied, in: topic) }
        }
    }

    func checkLimit() throws(Forbidden) {
        guard isExhausted else { return }
        throw Forbidden(
            "this user's rules cannot be compared with the account's topics in reasonable time. Use"
                + " fewer rules, filters or subjects, or fewer topics that republish."
        )
    }
}
