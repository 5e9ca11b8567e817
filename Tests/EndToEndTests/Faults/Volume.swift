import Foundation
import Glibc

/// An ext4 file system on a loop device, whose power can be cut.
///
/// The shutdown ioctl stops ext4 without any further write, even to its journal. Unsynced data and
/// unsynced directory entries are lost. The next mount replays the journal.
final class Volume {
    let mountPoint: URL
    private let image: URL
    private var isMounted = false

    /// Creates `volumes/<name>.img` in `folder`, and mounts it at `volumes/<name>`.
    init(_ name: String, in folder: URL, megabytes: Int) throws {
        try Tool.requireRoot(for: "tests with file systems of their own")
        let volumes = folder.appending(path: "volumes")
        mountPoint = volumes.appending(path: name)
        image = volumes.appending(path: name + ".img")
        try FileManager.default.createDirectory(at: mountPoint, withIntermediateDirectories: true)
        try Tool.run(["truncate", "-s", "\(megabytes)M", image.path])
        try Tool.run(["mkfs.ext4", "-q", "-F", image.path])
        try mount()
    }

    deinit { close() }

    /// Discards all unsynced data.
    ///
    /// Every operation then fails until ``remount()``.
    func cutPower() throws {
        let descriptor = open(mountPoint.path, O_RDONLY | O_DIRECTORY | O_CLOEXEC)
        guard descriptor >= 0 else { throw SystemError(call: "open \(mountPoint.path)") }
        defer { Glibc.close(descriptor) }
        let shutdown: UInt = 0x8004_587D  // FS_IOC_SHUTDOWN
        var withoutLogFlush: UInt32 = 2
        guard ioctl(descriptor, shutdown, &withoutLogFlush) == 0 else {
            throw SystemError(call: "shut down \(mountPoint.path)")
        }
    }

    /// Blocks every write to the file system while `body` runs.
    func frozen(_ body: () throws -> Void) throws {
        try Tool.run(["fsfreeze", "--freeze", mountPoint.path])
        defer { _ = try? Tool.run(["fsfreeze", "--unfreeze", mountPoint.path]) }
        try body()
    }

    /// Fills the file system to its last block with a file named `name`.
    func fill(_ name: String) throws {
        let path = mountPoint.appending(path: name).path
        let descriptor = open(path, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0o644)
        guard descriptor >= 0 else { throw SystemError(call: "open \(path)") }
        defer { Glibc.close(descriptor) }
        let zeros = [UInt8](repeating: 0, count: 64 << 10)
        for size in [zeros.count, 4_096, 1_024] {
            while write(descriptor, zeros, size) > 0 {}
            guard errno == ENOSPC else { throw SystemError(call: "fill \(path)") }
        }
    }

    /// Mounts the file system again, which replays the journal.
    ///
    /// No process may have a file open.
    func remount() throws {
        try Tool.run(["umount", mountPoint.path])
        try mount()
    }

    /// Unmounts the file system, which also frees its loop device.
    func close() {
        guard isMounted else { return }
        isMounted = false
        _ = try? Tool.run(["umount", "-l", mountPoint.path])
    }

    private func mount() throws {
        isMounted = true
        try Tool.run(["mount", "-o", "loop", image.path, mountPoint.path])
    }
}
