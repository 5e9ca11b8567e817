import WiberBase

/// Keeps damaged bytes for inspection before a repair overwrites them.
///
/// Each file has one line of text, `path offset count`, followed by the original bytes. Wiber never
/// reads or deletes these files. When the quarantine is full, damaged bytes are not kept.
enum Quarantine {
    static let directory = "quarantine"
    static let filesMax = 256
    /// The limit on the total size of the files, in bytes.
    static let bytesMax = 64 << 20

    /// Keeps up to `count` bytes of a file, unless they are unreadable.
    static func keep(
        _ path: String,
        at offset: Int,
        count: Int,
        on disk: any Disk
    ) throws(DiskError) {
        guard let bytes = readable(path, at: offset, count: count, on: disk) else { return }
        try keep(bytes, from: path, at: offset, on: disk)
    }

    /// Keeps bytes, unless the quarantine or the disk is full.
    static func keep(
        _ bytes: [UInt8],
        from path: String,
        at offset: Int,
        on disk: any Disk
    ) throws(DiskError) {
        do throws(DiskError) {
            try add(Array("\(path) \(offset) \(bytes.count)\n".utf8), bytes, on: disk)
        } catch {
            // A full disk must not prevent the repair.
            guard error.isNoSpace else { throw error }
        }
    }

    private static func add(_ line: [UInt8], _ bytes: [UInt8], on disk: any Disk) throws(DiskError)
    {
        let names = try disk.list(directory)
        guard names.count < filesMax, try size(names, on: disk) + bytes.count <= bytesMax else {
            return
        }
        let last = names.compactMap { UInt64($0.prefix { $0 != "." }) }.max() ?? 0
        guard last < 1 << 40 else { return }
        let digits = String(last + 1)
        let file =
            directory + "/" + String(repeating: "0", count: max(0, 6 - digits.count))
            + digits + ".bad"
        try disk.makeDirectory(directory)
        try disk.create(file)
        try disk.write(file, at: 0, line + bytes)
        try disk.sync(file)
        try disk.syncDirectory(directory)
        try disk.syncDirectory("")
    }

    /// Reads the bytes, or returns `nil` if there are none or the sector is unreadable.
    private static func readable(
        _ path: String,
        at offset: Int,
        count: Int,
        on disk: any Disk
    ) -> [UInt8]? {
        do throws(DiskError) {
            let bytes = try disk.read(path, at: offset, count: count)
            return bytes.isEmpty ? nil : bytes
        } catch {
            return nil
        }
    }

    private static func size(_ names: [String], on disk: any Disk) throws(DiskError) -> Int {
        var sum = 0
        for name in names { sum += try disk.size(directory + "/" + name) ?? 0 }
        return sum
    }
}
