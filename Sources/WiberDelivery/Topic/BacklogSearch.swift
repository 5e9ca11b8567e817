import WiberBase
import WiberConsumer
import WiberReplica
import WiberTopic

/// Finds the stored messages of a filtered consumer in the subject index, without reading the log.
///
/// A consumer that starts with the latest messages needs one search for those, and a second one for
/// the messages after them.
final class BacklogSearch {
    let consumer: ConsumerRunner
    /// The search under way, the end of its range, and whether it is the last one.
    private var current: (search: MessageSearch, end: Sequence, isLast: Bool)?
    /// Whether the index has given all that it can.
    ///
    /// The messages that were applied meanwhile are left to a scan of the log.
    private(set) var isDone = false

    init(_ consumer: ConsumerRunner) { self.consumer = consumer }

    /// Takes one step, and returns the number of subjects and messages that it has looked at.
    func advance(_ groups: GroupTable, _ slot: Int) -> Int {
        guard case (var search, let end, let isLast)? = current.take() ?? nextSearch(groups, slot)
        else {
            isDone = true
            return 0
        }
        var cost = 0
        if !search.isDone {
            // The index is dropped if it outgrows its budget.
            isDone = !groups.withTopic(slot) { $0.isIndexComplete }
            cost = groups.withTopic(slot) { search.advance(in: $0) }
        }
        if search.isDone { cost += addResults(of: &search, end: end, groups, slot) }
        if search.isDone, search.count == 0 {
            isDone = isLast
        } else {
            current = (search, end, isLast)
        }
        return cost
    }

    private func nextSearch(_ groups: GroupTable, _ slot: Int) -> (MessageSearch, Sequence, Bool)? {
        guard let start = consumer.scanPosition else { return nil }
        let definition = consumer.definition
        let filters = definition.configuration.filters.map { Array($0.utf8) }
        let end = max(start, groups.withTopic(slot) { $0.appliedNextSequence })
        guard start < definition.latestBefore else {
            return (MessageSearch(.all, matching: filters, in: start..<end), end, true)
        }
        let isPerSubject = definition.configuration.deliverPolicy == .lastPerSubject
        let range = start..<min(definition.latestBefore, end)
        let search = MessageSearch(
            isPerSubject ? .newestOfEach : .newest,
            matching: filters,
            in: range
        )
        return (search, range.upperBound, range.upperBound == end)
    }

    /// Gives one step's worth of results to the consumer, and returns their number.
    private func addResults(
        of search: inout MessageSearch,
        end: Sequence,
        _ groups: GroupTable,
        _ slot: Int
    ) -> Int {
        var (count, position) = (0, end)
        while count < MessageSearch.messagesPerStep, let sequence = search.popFirst() {
            if !groups.withTopic(slot, { $0.isRemoved(sequence) }) {
                consumer.addMatch(sequence, subject: nil)
            }
            (count, position) = (count + 1, sequence.next)
        }
        consumer.advanceScan(to: search.count == 0 ? end : position)
        return count
    }
}
