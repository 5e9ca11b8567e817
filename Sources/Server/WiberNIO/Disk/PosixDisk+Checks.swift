import CWiber
import CoreFoundation
import Glibc
import Synchronization
import WiberIndexFiles
import WiberLog

/// Checks that the storage is still there (docs/design/disk-space.md#lost-storage).
///
/// Writes to an open file succeed after the file is deleted or its file system is detached, so no
/// write reports these faults.
extension PosixDisk {
    /// The reason in the error for a file or a directory that is gone.
    static let lossReason =
        "it was deleted, renamed, replaced or unmounted while the node was running"

    /// The shortest time between two checks on the path of an acknowledgement, in nanoseconds.
    private static let logCheckInterval: UInt64 = 10_000_000

    /// The files whose loss would lose data.
    ///
    /// Operators may delete the others.
    var dataFiles: [String] {
        files.expected.filter {
            $0 != DataDirectory.lockName && !$0.hasPrefix("quarantine/") && !$0.hasPrefix("ids/")
                && !$0.hasPrefix(IndexFile.directory + "/")
        }
    }

    /// Returns an error if the directory is gone or read-only, or if a part of it is gone.
    func fault(in paths: [String] = [], directories: [String] = []) -> DiskError? {
        if let error = loss(of: "", rootFile) { return error }
        var status = statvfs()
        if calls.track("stat", "", { statvfs(root, &status) }) == 0,
            status.f_flag & UInt(ST_RDONLY) != 0
        {
            return failure("write to", "", EROFS)
        }
        for path in directories {
            if let error = loss(of: path, nil) { return error }
        }
        for path in paths {
            let version = files.version
            guard let error = loss(of: path, files.peek(path)) else { continue }
            // Another thread may have removed the file on purpose meanwhile.
            if files.isExpected(path), files.version == version { return error }
        }
        return nil
    }

    /// Verifies that a WAL file that was just synced still has its name, every 10 ms at most.
    func checkAfterSync(_ path: String, _ file: OpenFile) throws(DiskError) {
        guard path.hasPrefix("wal/") else { return }
        let now = wiber_monotonic_nanoseconds()
        guard now >= nextLogCheck.load(ordering: .relaxed) else { return }
        nextLogCheck.store(now + Self.logCheckInterval, ordering: .relaxed)
        if let error = loss(of: path, file) { throw error }
    }

    /// Writes and syncs one byte of the lock file, so that an idle node notices a hung disk.
    ///
    /// - Returns: the error, unless it only says that the disk is full.
    func probe() -> DiskError? {
        let path = DataDirectory.lockName
        do throws(DiskError) {
            try create(path)
            try write(path, at: 0, [UInt8(ascii: "\n")])
        } catch {
            guard error.isNoSpace else { return error }
        }
        do throws(DiskError) {
            try sync(path)
            return nil
        } catch {
            return error.code == ENOSPC ? nil : error
        }
    }

    /// Returns an error if `path` does not exist, or names another file than `file`.
    private func loss(of path: String, _ file: OpenFile?) -> DiskError? {
        var named = stat()
        if calls.track("stat", path, { stat(absolute(path), &named) }) == 0 {
            var opened = stat()
            guard let file, calls.track("stat", path, { fstat(file.descriptor, &opened) }) == 0,
                opened.st_ino != named.st_ino || opened.st_dev != named.st_dev
            else { return nil }
        } else if errno != ENOENT, errno != ENOTDIR {
            return errno == EINTR || errno == ENOMEM ? nil : failure("stat", path)
        }
        var error = failure("find", path, ENOENT)
        error.reason = Self.lossReason
        return error
    }
}
