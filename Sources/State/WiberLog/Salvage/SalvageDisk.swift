/// A read-only view of a disk in which unreadable sectors read as zeros.
///
/// Checksums then reject those bytes like any other damage, and the rest of the file stays usable.
final class SalvageDisk: Disk {
    private static let sectorSize = 4_096
    private let base: any Disk

    init(_ base: any Disk) { self.base = base }

    func list(_ directory: String) throws(DiskError) -> [String] { try base.list(directory) }

    func size(_ path: String) throws(DiskError) -> Int? { try base.size(path) }

    func read(_ path: String, at offset: Int, count: Int) throws(DiskError) -> [UInt8] {
        if let bytes = try readable(path, offset, count) { return bytes }
        let end = min(offset + count, try base.size(path) ?? 0)
        var bytes: [UInt8] = []
        var start = offset
        while start < end {
            let length = min(end - start, Self.sectorSize - start % Self.sectorSize)
            bytes += try readable(path, start, length) ?? [UInt8](repeating: 0, count: length)
            start += length
        }
        return bytes
    }

    /// Returns `nil` after an I/O error (EIO); other errors, such as a denied access, are thrown.
    private func readable(_ path: String, _ offset: Int, _ count: Int) throws(DiskError) -> [UInt8]?
    {
        do throws(DiskError) {
            return try base.read(path, at: offset, count: count)
        } catch {
            guard error.code == 5 else { throw error }
            return nil
        }
    }

    func create(_ path: String) throws(DiskError) { throw refusal(path) }

    func write(_ path: String, at offset: Int, _ bytes: UnsafeRawBufferPointer) throws(DiskError) {
        throw refusal(path)
    }

    func createZeroed(_ path: String, size: Int) throws(DiskError) { throw refusal(path) }

    func truncate(_ path: String, to size: Int) throws(DiskError) { throw refusal(path) }

    func sync(_ path: String) throws(DiskError) { throw refusal(path) }

    func syncDirectory(_ path: String) throws(DiskError) { throw refusal(path) }

    func rename(_ path: String, to other: String) throws(DiskError) { throw refusal(path) }

    func remove(_ path: String) throws(DiskError) { throw refusal(path) }

    func makeDirectory(_ path: String) throws(DiskError) { throw refusal(path) }

    func removeDirectory(_ path: String) throws(DiskError) { throw refusal(path) }

    func syncAll() throws(DiskError) { throw refusal("") }

    private func refusal(_ path: String) -> DiskError {
        DiskError(operation: "change", path: path, code: 30, reason: "a salvage only reads")
    }
}
