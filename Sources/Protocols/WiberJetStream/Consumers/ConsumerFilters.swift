import WiberBase
import WiberConsumer
import WiberSubject

/// The rules for a consumer's filters.
public enum ConsumerFilters {
    /// The maximum number of filters.
    public static let countMax = 16_384
    /// The maximum length of all filters together, in bytes.
    public static let lengthMax = 512 << 10
    /// The maximum length of one filter, in bytes.
    private static let singleLengthMax = 64 << 10

    static func check(_ settings: ConsumerConfiguration) throws(APIError) {
        guard settings.filterSubject.isEmpty || settings.filterSubjects.isEmpty else {
            throw APIError(
                400,
                10_136,
                "consumer cannot have both FilterSubject and FilterSubjects specified"
            )
        }
        let filters = settings.filters.map { Array($0.utf8) }
        guard !filters.contains(where: \.isEmpty) else {
            throw APIError(400, 10_139, "consumer filter in FilterSubjects cannot be empty")
        }
        guard filters.count <= countMax, filters.reduce(0, { $0 + $1.count }) <= lengthMax,
            filters.allSatisfy({ $0.count <= singleLengthMax })
        else {
            throw APIError(
                400,
                10_003,
                "consumer has too many filters, maximum allowed is \(countMax)"
                    + " with \(lengthMax >> 10)KB in total and \(singleLengthMax >> 10)KB each"
            )
        }
        guard filters.allSatisfy({ $0.withUnsafeBytes(Subject.isValid) }) else {
            throw APIError(500, 10_052, "invalid subject")
        }
        guard filters.count > 1 else { return }
        guard let essential = PatternCover.essential(filters) else {
            throw APIError(400, 10_003, "consumer has too many filters whose wildcards overlap")
        }
        // Filters may intersect, as long as none covers another.
        guard essential.count == filters.count else {
            throw APIError(400, 10_138, "consumer subject filters cannot overlap")
        }
    }
}
