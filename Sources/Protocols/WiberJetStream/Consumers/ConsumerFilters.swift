import WiberBase
import WiberConsumer
import WiberSubject

/// The rules for a consumer's filters.
enum ConsumerFilters {
    /// The maximum number of filters; with ``lengthMax`` it bounds the comparison of all pairs.
    static let countMax = 1_024
    /// The maximum length of all filters together, in bytes.
    static let lengthMax = 64 << 10

    private static let (any, rest) = (0, 1)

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
        guard filters.count <= countMax, filters.reduce(0, { $0 + $1.count }) <= lengthMax else {
            throw APIError(
                400,
                10_003,
                "consumer has too many filters, maximum allowed is \(countMax)"
                    + " with \(lengthMax >> 10)KB in total"
            )
        }
        guard filters.allSatisfy({ $0.withUnsafeBytes(Subject.isValid) }) else {
            throw APIError(500, 10_052, "invalid subject")
        }
        guard filters.count < 2 || !hasRedundantFilter(filters) else {
            throw APIError(400, 10_138, "consumer subject filters cannot overlap")
        }
    }

    /// Whether one filter matches all subjects that another matches; filters may intersect.
    private static func hasRedundantFilter(_ filters: [[UInt8]]) -> Bool {
        // Tokens are replaced with numbers, so that comparing two costs one step.
        var numbers: [ArraySlice<UInt8>: Int] = [
            [UInt8(ascii: "*")]: any, [UInt8(ascii: ">")]: rest,
        ]
        let patterns = filters.map { filter in
            filter.split(separator: UInt8(ascii: ".")).map { token in
                let number = numbers[token] ?? numbers.count
                numbers[token] = number
                return number
            }
        }
        guard Set(patterns).count == patterns.count else { return true }
        return patterns.indices.contains { wide in
            patterns[wide].contains { $0 == any || $0 == rest }
                && patterns.indices.contains { $0 != wide && covers(patterns[wide], patterns[$0]) }
        }
    }

    private static func covers(_ wide: [Int], _ narrow: [Int]) -> Bool {
        guard wide.count == narrow.count || (wide.last == rest && wide.count < narrow.count) else {
            return false
        }
        return zip(wide, narrow).allSatisfy { $0 == $1 || $0 == rest || ($0 == any && $1 != rest) }
    }
}
