import WiberBase

/// The numbers of a ``ByteMap``'s entries, sorted by their keys.
///
/// The list is kept in blocks, so that an insertion or a removal moves only a few numbers. Reading
/// a key of a large map misses the processor's cache twice, so most comparisons use an abbreviation.
struct SubjectOrder<Value: Sendable>: Sendable {
    /// The length at which a block is split.
    private static var blockLength: Int { 128 }

    private struct Item {
        /// The four bytes of the key that follow the block's prefix, padded with zeros.
        var abbreviation: UInt32
        var number: UInt32
    }

    private struct Block {
        /// The lowest key that belongs here, which is empty for the first block.
        var start: [UInt8] = []
        /// The number of bytes that all keys from `start` to the next block's start share.
        var prefixLength = 0
        var items: [Item] = []
    }

    /// The blocks by their ID, of which only the `unused` ones are empty.
    private var blocks: [Block] = []
    /// The IDs of the blocks in use, in the order of their keys.
    private var sorted: [Int] = []
    private var unused: [Int] = []
    /// The ID of each entry's block, with which a removal compares no keys.
    private var homes: [UInt32] = []

    /// Adds the last entry of `map`.
    mutating func insertLast(of map: ByteMap<Value>) {
        let number = homes.count
        let key = map.key(number)
        if sorted.isEmpty { add(Block(), at: 0) }
        let (place, offset) = position(of: key, map)
        let id = sorted[place]
        let abbreviation = Self.abbreviate(key, after: blocks[id].prefixLength)
        blocks[id].items.insert(
            Item(abbreviation: abbreviation, number: UInt32(number)),
            at: offset
        )
        homes.append(UInt32(id))
        guard blocks[id].items.count >= Self.blockLength else { return }
        var upper = blocks[id]
        upper.items = Array(upper.items[(Self.blockLength / 2)...])
        upper.start = map.key(Int(upper.items[0].number))
        blocks[id].items.removeLast(upper.items.count)
        add(upper, at: place + 1)
        updatePrefix(at: place, map)
        updatePrefix(at: place + 1, map)
    }

    /// Removes an entry that `map` still has, and gives its number to the map's last entry.
    mutating func remove(_ number: Int, of map: ByteMap<Value>) {
        let (id, offset) = location(of: number)
        blocks[id].items.remove(at: offset)
        blocks[id].items.releaseSpareCapacity()
        if blocks[id].items.isEmpty { removeBlock(id, map) }
        if number != homes.count - 1 {
            let last = location(of: homes.count - 1)
            blocks[last.id].items[last.offset].number = UInt32(number)
            homes[number] = UInt32(last.id)
        }
        homes.removeLast()
        homes.releaseSpareCapacity()
    }

    /// Calls `visit` with the entries from the key `start` on, until it returns `false`.
    func forEach(from start: [UInt8], of map: ByteMap<Value>, _ visit: (Int) -> Bool) {
        guard !sorted.isEmpty else { return }
        var (place, offset) = position(of: start, map)
        while place < sorted.count {
            for item in blocks[sorted[place]].items[offset...] {
                guard visit(Int(item.number)) else { return }
            }
            place += 1
            offset = 0
        }
    }

    // MARK: Blocks

    private mutating func add(_ block: Block, at place: Int) {
        let id = unused.popLast() ?? blocks.count
        if id == blocks.count { blocks.append(block) } else { blocks[id] = block }
        sorted.insert(id, at: place)
        for item in block.items { homes[Int(item.number)] = UInt32(id) }
    }

    /// Gives the range of an empty block to a neighbor.
    private mutating func removeBlock(_ id: Int, _ map: ByteMap<Value>) {
        let place = place(of: blocks[id].start)
        sorted.remove(at: place)
        blocks[id] = Block()
        unused.append(id)
        guard let first = sorted.first else { return }
        blocks[first].start = []
        updatePrefix(at: max(0, place - 1), map)
    }

    /// Renews the abbreviations of a block whose range has changed.
    private mutating func updatePrefix(at place: Int, _ map: ByteMap<Value>) {
        let id = sorted[place]
        let end = place + 1 < sorted.count ? blocks[sorted[place + 1]].start : []
        let length = zip(blocks[id].start, end).prefix { $0 == $1 }.count
        guard length != blocks[id].prefixLength else { return }
        blocks[id].prefixLength = length
        for offset in 0..<blocks[id].items.count {
            let key = map.key(Int(blocks[id].items[offset].number))
            blocks[id].items[offset].abbreviation = Self.abbreviate(key, after: length)
        }
    }

    private static func abbreviate(_ key: [UInt8], after length: Int) -> UInt32 {
        (length..<length + 4).reduce(0) { $0 << 8 | UInt32($1 < key.count ? key[$1] : 0) }
    }

    // MARK: Searching

    private func location(of number: Int) -> (id: Int, offset: Int) {
        let id = Int(homes[number])
        let offset = blocks[id].items.firstIndex { $0.number == number }
        invariant(offset != nil, "entry \(number) is not in its block")
        return (id, offset ?? 0)
    }

    /// The place in `sorted` of the block to which a key belongs.
    private func place(of key: [UInt8]) -> Int {
        Self.partition(sorted.count - 1) { !Self.precedes(key, blocks[sorted[$0 + 1]].start) }
    }

    /// The place of a key's block, and the number of that block's keys that precede the key.
    private func position(of key: [UInt8], _ map: ByteMap<Value>) -> (place: Int, offset: Int) {
        let place = place(of: key)
        let items = blocks[sorted[place]].items
        let wanted = Self.abbreviate(key, after: blocks[sorted[place]].prefixLength)
        let offset = Self.partition(items.count) { offset in
            let item = items[offset]
            guard item.abbreviation == wanted else { return item.abbreviation < wanted }
            return Self.precedes(map.key(Int(item.number)), key)
        }
        return (place, offset)
    }

    private static func precedes(_ left: [UInt8], _ right: [UInt8]) -> Bool {
        left.withUnsafeBytes { left in right.withUnsafeBytes { left.precedes($0) } }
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
