import WiberBase

/// Bytes that are added at the end and consumed from the start.
struct ByteQueue {
    private var storage: [UInt8] = []
    private var start = 0

    var count: Int { storage.count - start }
    var isEmpty: Bool { count == 0 }

    /// Lets `body` append to the bytes.
    mutating func append<Failure>(_ body: (inout [UInt8]) throws(Failure) -> Void) throws(Failure) {
        if start > count {
            // A new array also frees the space of a large message.
            (storage, start) = (Array(storage[start...]), 0)
        }
        try body(&storage)
    }

    /// Removes and returns up to `most` bytes.
    mutating func take(_ most: Int) -> ArraySlice<UInt8> {
        defer { start += min(most, count) }
        return storage[start...].prefix(most)
    }

    /// Consumes the bytes that `parse` reads, unless they end too early.
    ///
    /// - Returns: `false`, with nothing consumed, if `parse` throws ``SnapshotError/incomplete``.
    mutating func read(
        _ parse: (inout ByteReader) throws(SnapshotError) -> Void
    ) throws(SnapshotError) -> Bool {
        let start = start
        do throws(SnapshotError) {
            self.start = try storage.withUnsafeBufferPointer { bytes throws(SnapshotError) in
                var reader = ByteReader(UnsafeRawBufferPointer(bytes), at: start)
                try parse(&reader)
                return reader.offset
            }
            return true
        } catch {
            guard error == .incomplete else { throw error }
            return false
        }
    }
}
