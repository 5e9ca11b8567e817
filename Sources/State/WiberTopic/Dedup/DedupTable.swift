import WiberBase

/// The digests of a topic's recent messages, in log order (docs/invariants.md, "Deduplication").
///
/// The table follows the *appended* log, including uncommitted entries. A new leader therefore
/// knows the IDs in its uncommitted tail without a replay, and a truncation removes them.
///
/// Entries expire only by *committed* log time, which a truncation cannot turn back. Each lookup
/// checks the window itself. An ID can therefore appear twice: once outside the window, and once
/// stored again in the uncommitted tail. A lookup finds the newer entry.
///
/// `slots` is a hash table with linear probing over `entries`. A free slot is 0. An occupied slot
/// has bit 31 set, and the low bits of the entry's number in the rest.
struct DedupTable {
    struct Location: Equatable {
        var sequence: Sequence
        var index: LogIndex
    }
    private struct Entry {
        var digest: Digest128
        var sequence: Sequence
        var time: Timestamp
        var index: LogIndex
        /// Whether the table already had an entry with this digest when this one was inserted.
        var isRepeat: Bool
    }

    private static let occupied: UInt32 = 1 << 31
    private static let slotsMin = 16
    /// The worst-case memory per ID in bytes, just after the ring and the slots have doubled.
    static let entrySize = 112

    private let budget: DedupBudget
    private var entries = RingBuffer<Entry>()
    private var slots: [UInt32] = []
    /// The number of entries that have expired, which is also the number of the first entry.
    private var expiredCount: UInt32 = 0

    init(budget: DedupBudget) { self.budget = budget }

    var count: Int { entries.count }
    /// The approximate memory in use, in bytes.
    var byteCount: Int { entries.count * Self.entrySize }
    /// The log index of the oldest ID.
    var firstIndex: LogIndex? { entries.first?.index }
    /// The log index of the newest ID.
    var lastIndex: LogIndex? { entries.last?.index }
    /// The timestamp of the oldest ID.
    var firstTime: Timestamp? { entries.first?.time }
    /// The timestamp of the newest ID.
    var lastTime: Timestamp? { entries.last?.time }

    /// The newest message with this digest, unless it is older than `limit`.
    func location(of digest: Digest128, since limit: Timestamp) -> Location? {
        guard !slots.isEmpty else { return nil }
        let slot = slots[find(digest)]
        guard slot != 0 else { return nil }
        let entry = entries[offset(slot)]
        return entry.time < limit ? nil : Location(sequence: entry.sequence, index: entry.index)
    }

    /// Whether the table has an entry for a message in `start..<end`.
    func remembers(from start: Sequence, to end: Sequence) -> Bool {
        var low = 0
        var high = entries.count
        while low < high {
            let middle = (low + high) / 2
            if entries[middle].sequence < start { low = middle + 1 } else { high = middle }
        }
        return low < entries.count && entries[low].sequence < end
    }

    func remembers(_ sequence: Sequence) -> Bool {
        remembers(from: sequence, to: sequence.next)
    }

    mutating func insert(
        _ digest: Digest128,
        _ sequence: Sequence,
        _ time: Timestamp,
        _ index: LogIndex
    ) {
        if (entries.count + 1) * 2 > slots.count { grow() }
        let slot = find(digest)
        let isRepeat = slots[slot] != 0
        slots[slot] = slotValue(entries.count)
        entries.append(
            Entry(digest: digest, sequence: sequence, time: time, index: index, isRepeat: isRepeat)
        )
        budget.charge()
    }

    /// Frees the entries older than `limit`, which must never decrease.
    mutating func expire(before limit: Timestamp) {
        while let first = entries.first, first.time < limit {
            let slot = find(first.digest)
            if slots[slot] == slotValue(0) { free(slot) }
            entries.popFirst()
            expiredCount &+= 1
            budget.release()
        }
        shrink()
    }

    /// Removes the entries from `index` on, and restores any older entries that they had hidden.
    mutating func truncate(from index: LogIndex) {
        while let last = entries.last, last.index >= index {
            let slot = find(last.digest)
            if last.isRepeat, let older = olderEntry(last.digest) {
                slots[slot] = slotValue(older)
            } else {
                free(slot)
            }
            entries.popLast()
            budget.release()
        }
    }

    /// Replaces the placeholder index `open` with the index of the finished chunk.
    mutating func finish(_ index: LogIndex, open: LogIndex) {
        var position = entries.count - 1
        while position >= 0, entries[position].index == open {
            entries[position].index = index
            position -= 1
        }
    }

    // MARK: Slots

    private func slotValue(_ offset: Int) -> UInt32 {
        (expiredCount &+ UInt32(truncatingIfNeeded: offset)) | Self.occupied
    }

    private func offset(_ slot: UInt32) -> Int {
        Int((slot &- expiredCount) & (Self.occupied - 1))
    }

    private func home(_ digest: Digest128) -> Int {
        var mixed = (digest.low ^ budget.seed) &* 0x9e37_79b9_7f4a_7c15
        mixed = (mixed ^ (mixed >> 32) ^ digest.high) &* 0xbf58_476d_1ce4_e5b9
        return Int(truncatingIfNeeded: mixed >> 32) & (slots.count - 1)
    }

    /// The slot that holds the digest, or the free slot in which to insert it.
    private func find(_ digest: Digest128) -> Int {
        var slot = home(digest)
        while slots[slot] != 0, entries[offset(slots[slot])].digest != digest {
            slot = (slot + 1) & (slots.count - 1)
        }
        return slot
    }

    /// Frees a slot and closes the gap behind it (Knuth, TAOCP 3, algorithm 6.4 R).
    private mutating func free(_ slot: Int) {
        let mask = slots.count - 1
        var hole = slot
        var next = (slot + 1) & mask
        while slots[next] != 0 {
            let home = home(entries[offset(slots[next])].digest)
            if (next - home) & mask >= (next - hole) & mask {
                slots[hole] = slots[next]
                hole = next
            }
            next = (next + 1) & mask
        }
        slots[hole] = 0
    }

    /// The newest entry with this digest, apart from the last entry.
    ///
    /// A linear search is enough, because this case is rare.
    private func olderEntry(_ digest: Digest128) -> Int? {
        var position = entries.count - 2
        while position >= 0 {
            if entries[position].digest == digest { return position }
            position -= 1
        }
        return nil
    }

    private mutating func grow() {
        slots = Array(repeating: 0, count: max(Self.slotsMin, slots.count * 2))
        for position in 0..<entries.count {
            slots[find(entries[position].digest)] = slotValue(position)
        }
    }

    /// Shrinks the table once fewer than an eighth of its slots are in use.
    private mutating func shrink() {
        guard slots.count > 1_024, entries.count * 8 < slots.count else { return }
        var fewer = RingBuffer<Entry>()
        for position in 0..<entries.count { fewer.append(entries[position]) }
        entries = fewer
        slots = Array(repeating: 0, count: slots.count / 4)
        for position in 0..<entries.count {
            slots[find(entries[position].digest)] = slotValue(position)
        }
    }
}
