import CWiber
import Synchronization

/// Reads on the event loop (docs/design/reads.md#places).
extension PosixDisk {
    /// Reads with `preadv2` and `RWF_NOWAIT`, if the file is already open.
    ///
    /// A file system without that flag always returns `nil`.
    public func readCached(_ path: String, at offset: Int, count: Int) -> [UInt8]? {
        guard let file = files.useIfAvailable(path) else { return nil }
        // The update of a file's access time can wait for the file system's journal.
        if !file.skipsAccessTimes.load(ordering: .relaxed) {
            guard wiber_skip_access_times(file.descriptor) == 0 else { return nil }
            file.skipsAccessTimes.store(true, ordering: .relaxed)
        }
        let bytes = [UInt8](unsafeUninitializedCapacity: count) { buffer, initialized in
            let result = wiber_read_cached(
                file.descriptor,
                buffer.baseAddress,
                count,
                Int64(offset)
            )
            initialized = max(0, Int(result))
        }
        return bytes.count == count ? bytes : nil
    }
}
