/// Blocking access to the files of one data directory.
///
/// Paths are relative to the data directory and use `/` as the separator. A `write` is durable once
/// `sync` of its file has returned. A new or renamed file also needs `syncDirectory` of its
/// directory. After a failed write or sync the disk's contents are unknown, and the process must
/// exit (docs/design/write-ahead-log.md#write-errors).
public protocol Disk: AnyObject, Sendable {
    /// The names in a directory in any order, or none if the directory does not exist.
    func list(_ directory: String) throws(DiskError) -> [String]
    /// A file's size in bytes, or `nil` if the file does not exist.
    func size(_ path: String) throws(DiskError) -> Int?
    /// Reads `count` bytes, fewer only if the file ends first.
    func read(_ path: String, at offset: Int, count: Int) throws(DiskError) -> [UInt8]
    /// Reads bytes that the operating system has in memory, and never waits for the device.
    ///
    /// - Returns: `nil` or fewer bytes if the read would block or has failed.
    func readCached(_ path: String, at offset: Int, count: Int) -> [UInt8]?
    /// Creates an empty file unless the file exists.
    func create(_ path: String) throws(DiskError)
    /// Writes all of `bytes`, and extends the file if necessary.
    ///
    /// A missing file is an error. Recreating it would hide the loss of its contents.
    func write(_ path: String, at offset: Int, _ bytes: UnsafeRawBufferPointer) throws(DiskError)
    /// Writes several arrays, one directly after the other.
    func write(_ path: String, at offset: Int, parts: [[UInt8]]) throws(DiskError)
    /// Creates or replaces a file with `size` zero bytes, which are written and not only reserved.
    func createZeroed(_ path: String, size: Int) throws(DiskError)
    /// Sets a file's size, in bytes.
    func truncate(_ path: String, to size: Int) throws(DiskError)
    /// Frees the blocks that the file system has set aside behind a file's end.
    ///
    /// A file that `mayGrow` can keep some. No other thread may extend the file meanwhile.
    func releasePreallocation(_ path: String, mayGrow: Bool) throws(DiskError)
    /// Makes a file's bytes and its size durable.
    func sync(_ path: String) throws(DiskError)
    /// Makes the entries of a directory durable, where `""` is the data directory.
    func syncDirectory(_ path: String) throws(DiskError)
    /// Renames a file, and replaces any file at the destination.
    func rename(_ path: String, to other: String) throws(DiskError)
    /// Deletes a file, and throws if it does not exist.
    func remove(_ path: String) throws(DiskError)
    /// Creates a directory in an existing parent, unless the directory exists.
    func makeDirectory(_ path: String) throws(DiskError)
    /// Deletes a directory if it exists and is empty.
    func removeDirectory(_ path: String) throws(DiskError)
    /// Makes all files in the data directory durable.
    func syncAll() throws(DiskError)
}

extension Disk {
    /// Deletes a file, unless another thread has already deleted it.
    func removeIfThere(_ path: String) throws(DiskError) {
        do throws(DiskError) {
            try remove(path)
        } catch {
            guard error.isMissing else { throw error }
        }
    }

    /// Returns `nil`, so that the caller reads on a thread that may block.
    public func readCached(_ path: String, at offset: Int, count: Int) -> [UInt8]? { nil }

    /// Does nothing, because only a real file system sets blocks aside.
    public func releasePreallocation(_ path: String, mayGrow: Bool) throws(DiskError) {}

    /// Joins the arrays, and writes them with one call.
    public func write(_ path: String, at offset: Int, parts: [[UInt8]]) throws(DiskError) {
        try write(path, at: offset, parts.reduce(into: [UInt8]()) { $0 += $1 })
    }

    /// Writes all of an array, and throws if the file does not exist.
    public func write(_ path: String, at offset: Int, _ bytes: [UInt8]) throws(DiskError) {
        let failure = bytes.withUnsafeBytes { buffer -> DiskError? in
            do throws(DiskError) {
                try write(path, at: offset, buffer)
                return nil
            } catch {
                return error
            }
        }
        if let failure { throw failure }
    }
}
