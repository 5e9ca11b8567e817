import WiberBase

/// A file that is being overwritten with zeros, over several flushes.
struct Overwrite: Equatable, Sendable {
    /// The most bytes that one flush overwrites.
    static let pieceMax = 4 << 20

    let path: String
    /// The bytes that remain to be overwritten.
    var range: Range<Int>
    /// The WAL file to reuse afterwards, or `nil` if the file is then deleted.
    let file: WALFile?

    /// Overwrites a segment file that is then deleted.
    init(path: String, size: Int) {
        self.path = path
        range = 0..<max(0, size)
        file = nil
    }

    /// Overwrites a WAL file for reuse, except for its header.
    init(_ file: WALFile) {
        path = file.path
        range = WALFile.firstOffset..<max(WALFile.firstOffset, file.size)
        self.file = file
    }
}

/// The part of a file that one flush overwrites.
struct OverwriteStep: Sendable {
    let steps: [DiskStep]
    let path: String
    let byteCount: Int
    /// Whether this step finishes the file.
    let isLast: Bool
}

extension Disk {
    /// Writes zeros over a range without extending the file, and ignores a missing file.
    func overwrite(_ path: String, _ range: Range<Int>) throws(DiskError) {
        guard let size = try size(path) else { return }
        let end = min(size, range.upperBound)
        let zeros = [UInt8](repeating: 0, count: min(1 << 20, max(0, end - range.lowerBound)))
        var offset = range.lowerBound
        while offset < end {
            let count = min(zeros.count, end - offset)
            try write(path, at: offset, count == zeros.count ? zeros : Array(zeros[..<count]))
            offset += count
        }
    }
}
