/// The numbers of a ``ByteMap``'s entries, sorted by their keys.
///
/// The list is kept in blocks, so that an insertion or a removal moves only a few numbers.
struct SubjectOrder<Value: Sendable>: Sendable {
    /// The length at which a block is split.
    private static var blockLength: Int { 512 }

    /// No block is empty.
    private var blocks: [[UInt32]] = []

    /// Adds an entry that `map` already has.
    mutating func insert(_ number: Int, of map: ByteMap<Value>) {
        guard !blocks.isEmpty else { return blocks.append([UInt32(number)]) }
        let (block, offset) = position(of: map.key(number), map)
        blocks[block].insert(UInt32(number), at: offset)
        guard blocks[block].count >= Self.blockLength else { return }
        let full = blocks[block]
        blocks[block] = Array(full[..<(full.count / 2)])
        blocks.insert(Array(full[(full.count / 2)...]), at: block + 1)
    }

    /// Removes an entry that `map` still has, and gives its number to the map's last entry.
    mutating func remove(_ number: Int, of map: ByteMap<Value>) {
        let (block, offset) = position(of: map.key(number), map)
        let last = position(of: map.key(map.count - 1), map)
        blocks[last.block][last.offset] = UInt32(number)
        blocks[block].remove(at: offset)
        blocks[block].releaseSpareCapacity()
        if blocks[block].isEmpty { blocks.remove(at: block) }
    }

    /// Calls `visit` with the entries from the key `start` on, until it returns `false`.
    func forEach(from start: [UInt8], of map: ByteMap<Value>, _ visit: (Int) -> Bool) {
        guard !blocks.isEmpty else { return }
        var (first, offset) = position(of: start, map)
        while first < blocks.count {
            for number in blocks[first][offset...] {
                guard visit(Int(number)) else { return }
            }
            (first, offset) = (first + 1, 0)
        }
    }

    /// The place of the first key that does not precede `key`, or the end of the last block.
    private func position(of key: [UInt8], _ map: ByteMap<Value>) -> (block: Int, offset: Int) {
        key.withUnsafeBytes { key in
            func precedes(_ number: UInt32) -> Bool {
                map.key(Int(number)).withUnsafeBytes { $0.precedes(key) }
            }
            let block = Self.partition(blocks.count - 1) { precedes(blocks[$0].last ?? 0) }
            let numbers = blocks[block]
            return (block, Self.partition(numbers.count) { precedes(numbers[$0]) })
        }
    }

    /// The first of `0..<count` for which `isBefore` is false, or else `count`.
    private static func partition(_ count: Int, isBefore: (Int) -> Bool) -> Int {
        var (low, high) = (0, count)
        while low < high {
            let middle = (low + high) / 2
            if isBefore(middle) { low = middle + 1 } else { high = middle }
        }
        return low
    }
}
