import WiberBase

/// A hash table from 64-bit hashes to entry numbers, which keeps 31 bits of each hash.
///
/// Nothing is ever removed. The caller checks each number that it finds, and numbers that are no
/// longer in use are dropped when their part of the table is full. A large table has 256 parts that
/// grow separately, so that no insert rehashes more than a small share of it.
struct FingerprintTable {
    /// The entry numbers in use, which wrap around.
    struct Numbers {
        var first: UInt32
        var count: Int

        func offset(of number: UInt32) -> Int? {
            let offset = Int(number &- first)
            return offset < count ? offset : nil
        }
    }

    /// A table with linear probing.
    ///
    /// A slot has the fingerprint above the number, or is zero.
    private struct Part {
        var slots = [UInt64](repeating: 0, count: 8)
        var usedCount = 0

        func home(_ slot: UInt64) -> Int { Int(slot >> 33) & (slots.count - 1) }

        mutating func add(_ slot: UInt64) {
            var position = home(slot)
            while slots[position] != 0 { position = (position + 1) & (slots.count - 1) }
            slots[position] = slot
            usedCount += 1
        }

        /// Drops unused numbers, and leaves the part less than half full.
        mutating func rebuild(_ numbers: Numbers) {
            func isLive(_ slot: UInt64) -> Bool {
                slot != 0 && numbers.offset(of: UInt32(truncatingIfNeeded: slot)) != nil
            }
            let old = slots
            var size = 8
            let liveCount = old.count(where: isLive)
            while size <= 2 * liveCount { size *= 2 }
            (slots, usedCount) = (Array(repeating: 0, count: size), 0)
            for slot in old where isLive(slot) { add(slot) }
        }
    }

    private static let partsMax = 256

    private var parts: [Part] = []
    private var nextToShrink = 0

    /// Whether the table has one part, and should be replaced by one that ``split()`` returns.
    var needsSplit: Bool { parts.count == 1 && parts[0].usedCount >= 4_096 }

    /// Returns an empty table for many entries.
    static func split() -> FingerprintTable {
        FingerprintTable(parts: Array(repeating: Part(), count: partsMax))
    }

    /// Calls `visit` with every number that was inserted with this hash, and rarely with others.
    @inline(__always)
    func forEachMatch(of hash: UInt64, _ visit: (UInt32) -> Void) {
        guard !parts.isEmpty else { return }
        let wanted = Self.slot(hash, 0)
        parts[part(of: hash)].slots.withUnsafeBufferPointer { slots in
            var position = Int(wanted >> 33) & (slots.count - 1)
            while case let slot = slots[position], slot != 0 {
                if (slot ^ wanted) >> 32 == 0 { visit(UInt32(truncatingIfNeeded: slot)) }
                position = (position + 1) & (slots.count - 1)
            }
        }
    }

    /// Prepares a search for a hash, or its insertion.
    func prefetch(_ hash: UInt64) {
        guard parts.count > 1 else { return }
        parts[part(of: hash)].slots.withUnsafeBufferPointer { slots in
            guard let start = slots.baseAddress else { return }
            WiberBase.prefetch(start + (Int(hash >> 33) & (slots.count - 1)))
        }
    }

    mutating func insert(_ number: UInt32, hash: UInt64, among numbers: Numbers) {
        if parts.isEmpty { parts = [Part()] }
        let index = part(of: hash)
        if parts[index].usedCount * 4 >= parts[index].slots.count * 3 {
            parts[index].rebuild(numbers)
        }
        parts[index].add(Self.slot(hash, number))
    }

    /// Shrinks one part if it is far too large, or frees the table if no number is in use.
    mutating func shrink(to numbers: Numbers) {
        guard numbers.count > 0, !parts.isEmpty else {
            parts = []
            return
        }
        nextToShrink = (nextToShrink + 1) % parts.count
        guard parts[nextToShrink].slots.count > 64 + 8 * numbers.count / parts.count else { return }
        parts[nextToShrink].rebuild(numbers)
    }

    private func part(of hash: UInt64) -> Int { Int(hash & 0xff) & (parts.count - 1) }

    private static func slot(_ hash: UInt64, _ number: UInt32) -> UInt64 {
        (hash >> 32 | 1) << 32 | UInt64(number)
    }
}
