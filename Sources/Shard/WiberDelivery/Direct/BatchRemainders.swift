import WiberBase
import WiberShardContext
import WiberTopic

/// The unsent results of recent batches of direct gets, for the requests that continue them.
///
/// The index is sorted by subject, so each page of a listing would otherwise search all of it.
final class BatchRemainders: Routine {
    /// The request that continues a batch.
    struct Key: Equatable {
        let group: GroupID
        let pattern: [UInt8]
        let start: Sequence
    }

    struct Remainder {
        let key: Key
        let search: MessageSearch
        /// The sequence before which the search has found every match.
        let end: Sequence

        fileprivate var byteCount: Int { key.pattern.count + search.byteCount }
    }

    /// The number of results below which the next request searches again, and so counts exactly.
    private static let resultsMin = 1_024
    private static let countMax = 256
    /// The memory for all remainders, which is enough for 100 million results.
    private static let bytesMax = 16 << 20
    private static let lifetime = Instant.Span.seconds(30)

    private let context: DeliveryContext
    /// The remainders, oldest first.
    private var kept: [(remainder: Remainder, expiry: Instant)] = []

    init(_ context: DeliveryContext) {
        self.context = context
        super.init()
    }

    /// Keeps a large remainder, if necessary in place of the oldest ones.
    func keep(_ remainder: Remainder) {
        guard remainder.search.count >= Self.resultsMin, remainder.key.start < remainder.end,
            remainder.byteCount <= Self.bytesMax
        else { return }
        kept.append((remainder, context.shard.now + Self.lifetime))
        var bytes = kept.reduce(0) { $0 + $1.remainder.byteCount }
        while bytes > Self.bytesMax || kept.count > Self.countMax {
            bytes -= kept.removeFirst().remainder.byteCount
        }
        run()
    }

    func take(_ key: Key) -> Remainder? {
        guard let index = kept.lastIndex(where: { $0.remainder.key == key }) else { return nil }
        return kept.remove(at: index).remainder
    }

    /// Forgets the remainders that no request has continued in time.
    override func run() {
        let now = context.shard.now
        kept.removeAll { $0.expiry <= now }
        if let first = kept.first { context.scheduler.wake(self, by: first.expiry) }
    }
}
