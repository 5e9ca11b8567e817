/// A dictionary keyed by bytes, which looks up borrowed keys without copying them.
///
/// Entries are numbered `0..<count`. A removal moves the last entry to the freed number, so there
/// are no gaps and the order depends only on the sequence of changes.
struct ByteMap<Value: Sendable>: Sendable {
    private struct Entry {
        let key: [UInt8]
        var value: Value
    }

    let hash: KeyedHash
    private var index = HashIndex()
    private var entries: [Entry] = []

    init(hash: KeyedHash) { self.hash = hash }

    var count: Int { entries.count }

    /// The address of the entries, by which tests notice that a change has copied all of them.
    var address: Int { entries.withUnsafeBytes { Int(bitPattern: $0.baseAddress) } }

    /// The value of the entry with this number.
    subscript(number: Int) -> Value {
        _read { yield entries[number].value }
        _modify { yield &entries[number].value }
    }

    func key(_ number: Int) -> [UInt8] { entries[number].key }

    /// The number of the entry with this key, whose hash is `hashed`.
    func find(_ key: UnsafeRawBufferPointer, _ hashed: UInt64) -> Int? {
        index.find(hashed) { key.isEqual(to: entries[$0].key) }
    }

    /// Adds a key that is not present.
    mutating func insert(_ key: UnsafeRawBufferPointer, _ hashed: UInt64, _ value: Value) {
        index.insert(hashed, entries.count)
        entries.append(Entry(key: Array(key), value: value))
    }

    /// Removes the entry with this number.
    mutating func remove(_ number: Int) {
        index.remove(hashOfKey(number), number)
        let last = entries.count - 1
        if number != last { index.renumber(hashOfKey(last), from: last, to: number) }
        // `swapAt` and `removeLast` would copy the entries instead of moving them.
        let moved = entries.remove(at: last)
        if number != last { entries[number] = moved }
        entries.releaseSpareCapacity()
    }

    private func hashOfKey(_ number: Int) -> UInt64 {
        entries[number].key.withUnsafeBytes { hash($0) }
    }
}

extension Array {
    /// Shrinks the storage if more than three quarters of it are unused.
    mutating func releaseSpareCapacity() {
        guard capacity > 64, count * 4 < capacity else { return }
        var smaller: [Element] = []
        smaller.reserveCapacity(count * 2)
        smaller.append(contentsOf: self)
        self = smaller
    }
}
