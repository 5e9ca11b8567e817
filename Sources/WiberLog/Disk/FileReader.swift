import WiberBase

/// Reads a file through a window, so that a scan of any length uses little memory.
struct FileReader {
    /// How much is read ahead at most, in bytes.
    static let window = 1 << 20
    /// How much is read at first: a header alone needs no more.
    static let firstWindow = 4 << 10
    /// So much is worth a read of its own: what was read ahead of it would mostly be read twice.
    static let large = 64 << 10

    let disk: any Disk
    let path: String
    /// The file's size when the reader was made.
    let size: Int
    /// What the window holds.
    private(set) var buffer: [UInt8] = []
    private var start = 0
    private var ahead = Self.firstWindow

    init(_ disk: any Disk, _ path: String, size: Int) {
        self.disk = disk
        self.path = path
        self.size = size
    }

    /// Brings `count` bytes at `offset` into ``buffer`` and says where they are in it.
    ///
    /// - Returns: A range that is shorter than `count` where the file ends first.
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

    /// Who reads on in small steps reads more and more at once; who jumps begins anew.
    private func readAhead(at offset: Int, count: Int) -> Int {
        guard count < Self.large else { return 0 }
        guard !buffer.isEmpty, offset >= start, offset <= start + buffer.count else {
            return Self.firstWindow
        }
        return offset == start ? ahead : min(max(Self.firstWindow, ahead * 16), Self.window)
    }

    /// Reads ahead; a sector ahead that cannot be read is no failure of what was asked for.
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
