import Glibc
public import WiberLog

extension PosixDisk {
    /// Writes with `pwritev`, so that the arrays need not be joined first.
    public func write(_ path: String, at offset: Int, parts: [[UInt8]]) throws(DiskError) {
        let isBulk = Self.isBulk(path, count: parts.reduce(0) { $0 + $1.count })
        var (rest, start) = (parts[...], offset)
        while let first = rest.first {
            var (count, length) = (1, first.count)
            for part in rest.prefix(ArraySlice<[UInt8]>.vectorsMax).dropFirst() {
                guard length + part.count <= Self.bulkPieceBytes else { break }
                count += 1
                length += part.count
            }
            if count == 1 {
                try write(path, at: start, first)
            } else {
                try write(rest.prefix(count), to: start..<(start + length), path, isBulk: isBulk)
            }
            rest = rest.dropFirst(count)
            start += length
        }
    }

    private func write(
        _ parts: ArraySlice<[UInt8]>,
        to range: Range<Int>,
        _ path: String,
        isBulk: Bool
    ) throws(DiskError) {
        let file = try open(path, flags: O_RDWR)
        let result: Int = calls.track("write", path) {
            parts.withVectors { pwritev(file.descriptor, $0, Int32($0.count), range.lowerBound) }
        }
        guard result >= 0 || errno == EINTR else { throw failure("write", path) }
        guard result != 0 || range.isEmpty else { throw failure("write", path, EIO) }
        let written = max(0, result)
        if written < range.count {
            let rest = Array(parts.joined().dropFirst(written))
            try write(path, at: range.lowerBound + written, rest)
        }
        if isBulk { try writeBack(range, of: file, path) }
    }
}
