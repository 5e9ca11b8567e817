import CWiber
import Glibc
import Synchronization
import WiberLog

/// Limits the rate at which bulk writes fill the page cache
/// (docs/design/write-ahead-log.md#bulk-writes).
struct CacheAllowance {
    static let bytesPerSecond = 32 << 20
    static let burstBytes = 128 << 20

    private var bytes = burstBytes
    private var updatedAt: UInt64 = 0

    /// Returns whether `count` more bytes may stay in the cache at the time `now`, in nanoseconds.
    mutating func take(_ count: Int, at now: UInt64) -> Bool {
        let milliseconds = Int(clamping: (now - min(now, updatedAt)) / 1_000_000)
        updatedAt += UInt64(milliseconds) * 1_000_000
        bytes = min(
            Self.burstBytes,
            bytes + min(milliseconds, 60_000) * Self.bytesPerSecond / 1_000
        )
        guard bytes >= count else { return false }
        bytes -= count
        return true
    }
}

/// Paces bulk writes, so that a sync of the write-ahead log never waits behind much of them.
extension PosixDisk {
    /// The most bytes of a bulk write that are sent to the device at once.
    static let bulkPieceBytes = 1 << 20
    /// The range before a piece that is dropped with it, because the kernel keeps partial pages.
    private static let overlapBytes = 4 << 20

    /// Whether a write is large, and no commit waits for it.
    static func isBulk(_ path: String, count: Int) -> Bool {
        count >= 256 << 10 && !path.hasPrefix("wal/")
    }

    /// Sends a piece that has just been written to the device, and waits for that.
    func writeBack(_ range: Range<Int>, of file: OpenFile, _ path: String) throws(DiskError) {
        let result = calls.track("write", path) {
            wiber_write_back(file.descriptor, Int64(range.lowerBound), Int64(range.count))
        }
        // Some sandboxes lack the call. Any other error is one that no later sync would report.
        guard result == 0 || [ENOSYS, EPERM, EINVAL, ESPIPE, EOPNOTSUPP].contains(errno) else {
            throw failure(DiskCalls.sync, path)
        }
        let now = wiber_monotonic_nanoseconds()
        guard !cacheAllowance.withLock({ $0.take(range.count, at: now) }) else { return }
        let start = max(0, range.lowerBound - Self.overlapBytes)
        let length = off_t(range.upperBound - start)
        _ = posix_fadvise(file.descriptor, off_t(start), length, POSIX_FADV_DONTNEED)
    }
}
