import WiberBase
import WiberReplica
import WiberShardContext
import WiberSubject
import WiberTopic

/// Provides the range indexes of one topic, and builds the missing ones from the log
/// (docs/design/consumers.md#routines-and-searches).
///
/// Each search builds what it needs, and the cache shares the results. If the cache is full, one
/// search leads instead. The others wait until it reaches their position, and then follow it, so
/// that many consumers still share one pass over the log.
final class RangeIndexer {
    private let context: DeliveryContext
    private let groups: GroupTable
    private let slot: GroupSlot

    /// The work at which an index is complete.
    private static let workMax = 2 << 20
    /// The size of the chunks below which the end of the log is read again instead of cached.
    private static let tailBytes = 64 << 10
    /// The distance from the end of the log within which a search waits for no other.
    private static let shortSpan: UInt64 = 1_024

    /// The last index that the cache has not taken, unless the leading search has built it.
    private var recent: RangeIndex?
    /// Whether the cache has refused the last index.
    private(set) var isCacheFull = false
    private var lead: BacklogSearch?
    /// The searches that wait for ``lead``, by the number of their consumer.
    private var waiting: [UInt64: BacklogSearch] = [:]
    /// The last index of ``lead``, and the numbers of the consumers that have not finished it.
    private var shared: RangeIndex?
    private var followers: Set<UInt64> = []

    init(_ context: DeliveryContext, _ slot: GroupSlot) {
        self.context = context
        self.slot = slot
        groups = context.lower.replicas.groups
    }

    /// Returns the index that covers a message that exists, or `nil` if the search must wait.
    ///
    /// In that case the search is woken later, and must ask again.
    func index(containing position: Sequence, for search: BacklogSearch) -> RangeIndex? {
        let number = search.consumer.number
        if let shared, shared.range.contains(position) { return shared }
        stopFollowing(number)
        if let recent, recent.range.contains(position) { return recent }
        let next = context.rangeIndexes.index(from: position, slot)
        if let next, next.range.contains(position) { return next }
        let end = groups.withTopic(slot) { $0.appliedNextSequence }
        if isCacheFull, end.rawValue - position.rawValue > Self.shortSpan {
            lead = lead ?? search
            if lead !== search { waiting[number] = search }
            guard lead === search, followers.isEmpty else { return nil }
        }
        let limit = min(
            next?.range.lowerBound ?? end,
            Sequence(position.rawValue + RangeIndex.spanMax)
        )
        guard let (index, bytes) = build(position..<limit, for: search) else { return nil }
        let isTail = index.range.upperBound == end && bytes < Self.tailBytes
        if !isTail { isCacheFull = !context.rangeIndexes.insert(index, slot) }
        if lead === search { share(index) } else if isTail || isCacheFull { recent = index }
        return index
    }

    /// Forgets a search that has finished or was cancelled.
    func remove(_ search: BacklogSearch) {
        waiting[search.consumer.number] = nil
        stopFollowing(search.consumer.number)
        guard lead === search else { return }
        context.scheduler.charge(steps: waiting.count)
        lead = waiting.values.min { $0.order < $1.order }
        guard let lead else { return }
        waiting[lead.consumer.number] = nil
        context.scheduler.wake(lead)
    }

    /// Releases the indexes outside the cache, because no search is left.
    func releaseUncached() { (recent, shared, lead, waiting) = (nil, nil, nil, [:]) }

    private func share(_ index: RangeIndex) {
        shared = index
        context.scheduler.charge(steps: waiting.count)
        let reached = waiting.values.filter { index.range.contains($0.position) }
        for search in reached.sorted(by: { $0.order < $1.order }) {
            waiting[search.consumer.number] = nil
            followers.insert(search.consumer.number)
            context.scheduler.wake(search)
        }
    }

    private func stopFollowing(_ number: UInt64) {
        guard followers.remove(number) != nil, followers.isEmpty, let lead else { return }
        context.scheduler.wake(lead)
    }

    /// Indexes the start of `range`, and returns the size of the chunks that this has read.
    private func build(_ range: Range<Sequence>, for routine: Routine) -> (RangeIndex, bytes: Int)?
    {
        var builder = RangeIndex.Builder(from: range.lowerBound, seed: groups.subjectBudget.seed)
        var (position, bytes) = (range.lowerBound, 0)
        while position < range.upperBound, bytes + WorkMeter.step * builder.steps < Self.workMax,
            let chunk = context.cache.chunk(
                containing: position,
                slot,
                readsAhead: true,
                for: routine
            )
        {
            groups[slot].ownSubject.withUnsafeBytes { ownSubject in
                chunk.forEachMessage(from: position) { message in
                    guard message.sequence < range.upperBound else { return false }
                    builder.add(message.sequence, subject: message.body.subject ?? ownSubject)
                    return true
                }
            }
            bytes += 256 + chunk.bytes.count
            let next = max(position.next, chunk.header.nextSequence)
            position = groups.withTopic(slot) { $0.firstKept(from: next) }
        }
        guard position > range.lowerBound else { return nil }
        context.scheduler.charge(bytes: bytes + WorkMeter.step * builder.steps)
        context.counters.scannedBytes += UInt64(bytes)
        return (builder.finish(before: min(position, range.upperBound)), bytes)
    }
}
