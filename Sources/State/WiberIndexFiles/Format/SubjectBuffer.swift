/// A subject whose end is replaced again and again, without an allocation each time.
struct SubjectBuffer {
    private var storage: [UInt8]
    private(set) var count: Int

    init(_ bytes: [UInt8] = []) {
        storage = bytes
        count = bytes.count
    }

    var bytes: [UInt8] { withBytes { Array($0) } }

    subscript(position: Int) -> UInt8 { storage[position] }

    @inline(__always)
    func withBytes<Value>(_ body: (UnsafeRawBufferPointer) -> Value) -> Value {
        storage.withUnsafeBytes {
            body(UnsafeRawBufferPointer(start: $0.baseAddress, count: count))
        }
    }

    /// Keeps the first `shared` bytes, and appends `suffix` to them.
    @inline(__always)
    mutating func replace(from shared: Int, with suffix: Slice<UnsafeRawBufferPointer>) {
        count = shared + suffix.count
        if count > storage.count { storage.append(contentsOf: repeatElement(0, count: count + 32)) }
        storage.withUnsafeMutableBytes {
            UnsafeMutableRawBufferPointer(rebasing: $0[shared...])
                .copyMemory(from: UnsafeRawBufferPointer(rebasing: suffix))
        }
    }

    /// Returns a negative number, zero or a positive one if the subject is before, equal to or
    /// after `other`.
    ///
    /// `shared` is a number of leading bytes that are known to be equal, and becomes the exact one.
    @inline(__always)
    func compare(to other: UnsafeRawBufferPointer, shared: inout Int) -> Int {
        withBytes { own in
            let end = min(own.count, other.count)
            while shared + 8 <= end,
                own.loadUnaligned(fromByteOffset: shared, as: UInt64.self)
                    == other.loadUnaligned(fromByteOffset: shared, as: UInt64.self)
            {
                shared += 8
            }
            while shared < end, own[shared] == other[shared] { shared += 1 }
            return shared < end ? Int(own[shared]) - Int(other[shared]) : own.count - other.count
        }
    }

    @inline(__always)
    func compare(to other: SubjectBuffer) -> Int {
        var shared = 0
        return other.withBytes { compare(to: $0, shared: &shared) }
    }
}
