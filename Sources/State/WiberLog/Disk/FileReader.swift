import WiberBase

/// Reads a file through a sliding window, so that a scan of any length uses little memory.
struct FileReader {
    /// The maximum read-ahead, in bytes.
    static let window = 1 << 20
    /// The initial read-ahead, which is enough for a header.
    static let firstWindow = 4 << 10
    /// Reads of this size get no read-ahead, because most of it would be read twice.
    static let large = 64 << 10

    let disk: any Disk
    let path: String
    /// The file's size when the reader was created.
    let size: Int
    /// The contents of the window.
    private(set) var buffer: [UInt8] = []
    private var start = 0
    private var ahead = Self.firstWindow

    init(_ disk: any Disk, _ path: String, size: Int) {
        self.disk = disk
        self.path = path
        self.size = size
    }

    /// Loads `count` bytes at `offset`, and returns their range in ``buffer``.
    ///
    /// The range is shorter than `count` if the file ends first.
    mutating func load(at offset: Int, count: Int) throws(DiskError) -> Range<Int> {
        let end = min(offset + count, size)
        guard offset < end else { return 0..<0 }
        if offset < start || end > start + buffer.count {
            ahead = readAhead(at: offset, count: count)
            buffer = []
            buffer = try read(at: offset, count: end - offset)
            start = offset
        }
        let loaded = min(end, start + buffer.count)
        return offset - start..<max(offset - start, loaded - start)
    }

    /// The read-ahead grows during small sequential reads, and a seek resets it.
    private func readAhead(at offset: Int, count: Int) -> Int {
        guard count < Self.large else { return 0 }
        guard !buffer.isEmpty, offset >= start, offset <= start + buffer.count else {
            return Self.firstWindow
        }
        return offset == start ? ahead : min(max(Self.firstWindow, ahead * 16), Self.window)
    }

    /// Reads ahead, but falls back to the requested range if a sector beyond it is unreadable.
    private func read(at offset: Int, count: Int) throws(DiskError) -> [UInt8] {
        let ahead = min(size - offset, ahead)
        guard ahead > count else { return try disk.read(path, at: offset, count: count) }
        do throws(DiskError) {
            return try disk.read(path, at: offset, count: ahead)
        } catch {
            return try disk.read(path, at: offset, count: count)
        }
    }
}
