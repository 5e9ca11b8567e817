public import WiberBase
public import WiberConsumer

/// The rules that give each message of a work queue at most one consumer.
public enum WorkQueueRules {
    /// The maximum number of pairs of filters that one request may compare.
    private static let pairsMax = 1 << 20

    /// Checks a consumer against the filters of each of the work queue's other consumers.
    public static func check(
        _ settings: ConsumerConfiguration,
        besides others: [[ByteString]]
    ) throws(APIError) {
        guard settings.ackPolicy == .explicit else {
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
        let own = settings.filters.map { SubjectPattern($0) }
        guard own.count * others.reduce(0, { $0 + $1.count }) <= pairsMax else {
            throw APIError(
                400,
                10_003,
                "too many filters to check for overlaps on workqueue stream, use wildcards"
            )
        }
        for filters in others
        where filters.isEmpty
            || filters.contains(where: { own.contains(where: SubjectPattern($0).overlaps) })
        {
            throw APIError(400, 10_100, "filtered consumer not unique on workqueue stream")
        }
    }
}
