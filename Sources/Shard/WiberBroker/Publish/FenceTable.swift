package import WiberBase
import WiberShardContext

/// Refuses the writes of a lease, once a topic's leader has seen a write of a later lease.
///
/// The leader remembers the highest token of each resource, in memory only. Each new table gets a
/// random epoch, which a write must name. A sender may name an epoch only after it has learned it
/// and then checked its lease. All writes of later leases therefore reach this table or a later one
/// (docs/design/protocols.md#fenced-sessions).
package final class FenceTable {
    /// The number of tokens over all topics, at which the largest table starts again.
    private static let tokensMax = 1 << 19

    private final class Table {
        let epoch: UInt64
        var tokens: [UInt64: Fence.Token] = [:]

        init(epoch: UInt64) { self.epoch = epoch }
    }

    private let shard: ShardContext
    private var tables: [GroupSlot: Table] = [:]
    private var tokenCount = 0

    init(_ shard: ShardContext) { self.shard = shard }

    /// Checks an encoded fence as the topic's leader.
    ///
    /// - Returns: `nil` if the write may take effect now, and otherwise the topic's epoch.
    package func refusal(of encoded: UnsafeRawBufferPointer, _ slot: GroupSlot) -> UInt64? {
        if tokenCount >= Self.tokensMax { dropLargest() }
        // An epoch is never 0, and travels in place of a sequence, whose range is limited.
        let table = tables[slot] ?? Table(epoch: shard.random.next() >> 2 | 1)
        tables[slot] = table
        guard let fence = Fence(encoded) else { return table.epoch }
        var isCurrent = fence.epoch == table.epoch
        if Mutant.fenceEpochIgnored.isOn { isCurrent = true }
        guard isCurrent else { return table.epoch }
        guard let highest = table.tokens[fence.resource] else {
            table.tokens[fence.resource] = fence.token
            tokenCount += 1
            return nil
        }
        if highest < fence.token { table.tokens[fence.resource] = fence.token }
        if Mutant.oldTokenAdmitted.isOn { return nil }
        return fence.token < highest ? table.epoch : nil
    }

    /// Ends a topic's epoch, because another leader may see tokens that this table lacks.
    func drop(_ slot: GroupSlot) {
        guard !tables.isEmpty else { return }
        tokenCount -= tables.removeValue(forKey: slot)?.tokens.count ?? 0
    }

    private func dropLargest() {
        let largest = tables.max {
            ($0.value.tokens.count, $0.key) < ($1.value.tokens.count, $1.key)
        }
        if let largest { drop(largest.key) }
    }
}
