import WiberBase

/// Gives each key a small number, which is used again once the key is removed.
///
/// Keys are told apart by a 64-bit hash, so that a long key takes no more memory than a short one.
struct KeySlots {
    private struct Entry {
        /// `nil` for the messages without a key.
        let hash: Int?
        /// `nil` until a message of the key has been read.
        var name: String?
    }

    /// The bytes of a key's name that are kept for operators.
    private static let nameLengthMax = 64

    private var entries: [Entry?] = []
    private var free: [Int32] = []
    private var slots: [Int?: Int32] = [:]
    /// The last key that was looked up, which spares a flood the dictionary.
    private var last: (hash: Int?, slot: Int)?
    private var nameBytes = 0

    /// The number of keys.
    var count: Int { slots.count }
    var hasFree: Bool { !free.isEmpty }

    var memoryBytes: Int {
        CapacityEstimate().slots(for: entries.count) * (MemoryLayout<Entry?>.stride + 28)
            + nameBytes
    }

    /// The start of the key in a slot; empty for the messages without a key.
    func name(of slot: Int) -> String { entries[slot]?.name ?? "" }

    func keyHash(of slot: Int) -> Int? { entries[slot]?.hash }

    func slot(ofHash hash: Int) -> Int? { slots[hash].map(Int.init) }

    mutating func slot(of key: MessageKey) -> Int? {
        if let last, last.hash == key.hash { return last.slot }
        guard let slot = slots[key.hash].map(Int.init) else { return nil }
        last = (key.hash, slot)
        return slot
    }

    /// Adds a key, and returns its slot, which is a free one or else the next higher number.
    mutating func add(_ key: MessageKey) -> Int {
        if free.isEmpty { entries.append(nil) }
        let slot = free.popLast().map(Int.init) ?? entries.count - 1
        entries[slot] = Entry(hash: key.hash)
        slots[key.hash] = Int32(slot)
        learnName(of: key, in: slot)
        return slot
    }

    /// Stores the name of a key, unless its slot has one.
    mutating func learnName(of key: MessageKey, in slot: Int) {
        guard entries[slot]?.name == nil, let bytes = key.name else { return }
        var name = String(decoding: bytes.prefix(Self.nameLengthMax), as: UTF8.self)
        if bytes.count > Self.nameLengthMax { name.append("...") }
        entries[slot]?.name = name
        nameBytes += Self.heapBytes(of: name)
    }

    mutating func remove(_ slot: Int) {
        guard let entry = entries[slot].take() else { return }
        (slots[entry.hash], last) = (nil, nil)
        nameBytes -= Self.heapBytes(of: entry.name ?? "")
        free.append(Int32(slot))
    }

    func checkConsistency() {
        var used = 0
        var bytes = 0
        for case (let slot, let entry?) in entries.enumerated() {
            invariant(slots[entry.hash] == Int32(slot), "the key in slot \(slot) cannot be found")
            used += 1
            bytes += Self.heapBytes(of: entry.name ?? "")
        }
        checkCount("used slots", kept: slots.count, found: used)
        checkCount("free slots", kept: free.count, found: entries.count - used)
        checkCount("bytes of key names", kept: nameBytes, found: bytes)
    }

    /// The approximate size of a string's allocation, which a short string does not have.
    private static func heapBytes(of name: String) -> Int {
        name.utf8.count < 16 ? 0 : 48 + name.utf8.count
    }
}
