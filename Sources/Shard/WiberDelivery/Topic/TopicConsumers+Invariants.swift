import WiberBase
import WiberConsumer

/// The checks that only tests and the simulator run
/// (docs/design/consumers.md#delivery-bookkeeping).
extension TopicConsumers {
    /// The approximate number of entries that ``checkConsistency()`` visits.
    var checkSize: Int {
        8 * positions.count + (filters?.checkSize ?? 0) + (reaper?.interest?.checkSize ?? 0)
    }

    /// Checks that the lists and the counts of this topic agree with its running consumers.
    func checkConsistency() {
        let running = all
        checkCount("consumers", kept: count, found: running.count)
        for consumer in running {
            let name = consumer.definition.configuration.name
            invariant(self[name] === consumer, "consumer \(name) is not found by its name")
        }
        func numbers(_ consumers: [ConsumerRunner]) -> [UInt64] {
            consumers.filter { !$0.isCancelled }.map(\.number).sorted()
        }
        let flaggedWaiting = numbers(running.filter(\.isWaitingForMessages))
        checkCount("waiting consumers", kept: numbers(waiting), found: flaggedWaiting)
        let flaggedHolders = numbers(running.filter(\.isListedAsHolder))
        checkCount("holders", kept: numbers(holders), found: flaggedHolders)
        let plain = numbers(running.filter { $0.definition.configuration.filters.isEmpty })
        checkCount("consumers without filters", kept: unfiltered.keys.sorted(), found: plain)
        let filteredCount = running.count - plain.count
        checkCount("filtered consumers", kept: filters?.consumerCount ?? 0, found: filteredCount)
        filters?.checkConsistency()
        reaper?.interest?.checkConsistency(with: running)

        let shared = (filters?.searchBytes ?? 0) + (expirer?.chargedBytes ?? 0)
        let bytes = running.reduce(shared) { $0 + $1.charged.bytes }
        checkCount("memory of a topic's consumers", kept: memory.used, found: bytes)
        let shrunkCount = running.count { $0.charged.isShrunk }
        checkCount("shrunk backlogs", kept: memory.shrunkCount, found: shrunkCount)
    }
}
