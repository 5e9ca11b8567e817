import WiberBase

/// A segment file that may be compressed, addressed by its uncompressed offsets.
struct SegmentFile {
    /// Exactly one of `plain` and `blocks` is set.
    private var plain: FileReader?
    private(set) var blocks: BlockFile?
    let path: String
    /// The size of the file on disk.
    let storedSize: Int

    init(_ disk: any Disk, _ path: String, size: Int) {
        self.path = path
        storedSize = size
        if SegmentName(path: path)?.isCompressed ?? false {
            blocks = BlockFile(disk, path, fileSize: size)
        } else {
            plain = FileReader(disk, path, size: size)
        }
    }

    /// The uncompressed size.
    var size: Int { blocks?.table.length ?? storedSize }
    /// The contents of the read window.
    var buffer: [UInt8] { blocks?.buffer ?? plain?.buffer ?? [] }

    /// Loads `count` bytes at `offset`, and returns their range in ``buffer``.
    ///
    /// The range is shorter than `count` if the file ends first.
    mutating func load(at offset: Int, count: Int) throws(LogError) -> Range<Int> {
        if let range = try blocks?.load(at: offset, count: count) { return range }
        do throws(DiskError) {
            return try plain?.load(at: offset, count: count) ?? 0..<0
        } catch {
            throw .disk(error)
        }
    }
}

extension SegmentReader {
    var isCompressed: Bool { file.blocks != nil }

    /// Verifies the block table of a compressed file.
    ///
    /// The blocks stay readable without the table. `known` is the expected segment header, if the
    /// store has it.
    ///
    /// - Throws: ``LogError/damaged(_:)``, with a repair action if one is known.
    mutating func checkForm(of group: GroupID, _ known: SegmentHeader? = nil) throws(LogError) {
        guard let blocks = file.blocks, let what = blocks.damage else { return }
        let offset = blocks.table.blocksEnd
        var damage = Damage(path: path, offset: offset, what: what)
        if try trailer() != nil, file.storedSize <= blocks.table.fileSize {
            damage.repairAction = .bytes(group, offset: offset, blocks.table.encode())
        } else if let header = (try? header()) ?? known {
            damage.repairAction = .entry(group, ChunkPosition(header))
        }
        throw .damaged([damage])
    }

    /// The action that restores `bytes` at an uncompressed offset, if they can be written in place.
    func repairAction(of group: GroupID, at offset: Int, with bytes: [UInt8]) -> RepairAction? {
        guard let blocks = file.blocks else { return .bytes(group, offset: offset, bytes) }
        return blocks.patch(at: offset, bytes).map { .bytes(group, offset: $0.offset, $0.bytes) }
    }
}
