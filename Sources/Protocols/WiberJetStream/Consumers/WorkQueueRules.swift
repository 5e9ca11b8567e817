public import WiberBase
public import WiberConsumer
import WiberSubject

/// The rules that give each message of a work queue at most one consumer.
public enum WorkQueueRules {
    /// The maximum number of bytes that one request may compare.
    private static let workMax = 48 << 20
    /// The cost of a pair of filters besides its bytes.
    private static let pairCost = 16

    /// Checks a consumer against the filters of each of the work queue's other consumers.
    ///
    /// It adds the bytes that it has compared to `work`.
    public static func check(
        _ settings: ConsumerConfiguration,
        besides others: [[ByteString]],
        work: inout Int
    ) throws(APIError) {
        guard settings.ackPolicy == .explicit || settings.ackPolicy == .flowControl else {
            throw APIError(400, 10_098, "workqueue stream requires explicit ack")
        }
        guard settings.deliverPolicy == .all else {
            throw APIError(400, 10_101, "consumer must be deliver all on workqueue stream")
        }
        guard others.isEmpty || !settings.filters.isEmpty else {
            throw APIError(
                400,
                10_099,
                "multiple non-filtered consumers not allowed on workqueue stream"
            )
        }
        let own = settings.filters.map { Array($0.utf8) }
        let notUnique = APIError(400, 10_100, "filtered consumer not unique on workqueue stream")
        guard !others.contains(where: \.isEmpty) else { throw notUnique }
        for filter in others.joined() {
            let other = Array(filter.utf8)
            work += 64 + other.count
            for pattern in own {
                let overlaps = pattern.withUnsafeBytes { pattern in
                    other.withUnsafeBytes { Subject.overlaps(pattern, $0, compared: &work) }
                }
                guard !overlaps else { throw notUnique }
                work += pairCost
                guard work <= workMax else { throw tooManyFilters }
            }
        }
    }

    private static let tooManyFilters = APIError(
        400,
        10_003,
        "too many filters to check for overlaps on workqueue stream, use wildcards"
    )
}
