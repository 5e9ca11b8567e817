import Glibc

extension ArraySlice<[UInt8]> {
    /// The most arrays for ``withVectors(_:)``, each of which takes a level of recursion.
    static var vectorsMax: Int { 64 }

    /// Lends the bytes of all arrays to a vectored write, and returns its result.
    func withVectors(_ write: ([iovec]) -> Int) -> Int {
        var vectors: [iovec] = []
        vectors.reserveCapacity(count)
        return lend(from: startIndex, after: &vectors, to: write)
    }

    /// An array lends its bytes only inside a closure.
    private func lend(
        from index: Int,
        after vectors: inout [iovec],
        to write: ([iovec]) -> Int
    )
        -> Int
    {
        guard index < endIndex else { return write(vectors) }
        return self[index].withUnsafeBytes { bytes in
            let start = UnsafeMutableRawPointer(mutating: bytes.baseAddress)
            vectors.append(iovec(iov_base: start, iov_len: bytes.count))
            return lend(from: index + 1, after: &vectors, to: write)
        }
    }
}
