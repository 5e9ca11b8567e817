import CDispatch
import CWiber
import Foundation

/// A private directory for the data of a server that was given no store directory.
///
/// The server holds a lock on the directory while it runs. A killed server cannot remove its
/// directory, so a later server does that, once the lock is free.
package struct TemporaryStore: Sendable {
    /// A failure to create the directory.
    package struct Failure: Error, CustomStringConvertible {
        /// The cause, with advice.
        package let description: String
    }

    /// The directory's absolute path.
    package let path: String
    private let lock: Int32

    /// Creates and locks an empty directory in `parent`, whose name starts with `prefix`.
    package init(in parent: String, prefix: String) throws(Failure) {
        path = "\(parent)/\(prefix)\(UUID().uuidString)"
        guard mkdir(path, 0o700) == 0, let lock = Self.lock(path) else {
            throw Failure(
                description: "Cannot create a temporary directory in \(parent):"
                    + " \(String(cString: strerror(errno))). Set TMPDIR to a writable directory."
            )
        }
        self.lock = lock
    }

    /// Deletes the directory, after which the value must not be used.
    package func remove() { Self.remove(path, unlocking: lock) }

    /// Deletes the directories that killed servers of this user have left in `parent`.
    package static func removeAbandoned(in parent: String, prefix: String) {
        func names(in path: String) -> [String] {
            (try? FileManager.default.contentsOfDirectory(atPath: path)) ?? []
        }
        for name in names(in: parent) where name.hasPrefix(prefix) {
            let path = parent + "/" + name
            var status = stat()
            // An empty directory may be one that its server is about to lock.
            guard lstat(path, &status) == 0, status.st_uid == geteuid(), !names(in: path).isEmpty,
                let lock = lock(path)
            else { continue }
            remove(path, unlocking: lock)
        }
    }

    /// Returns a descriptor that holds the directory's lock, or `nil` if it is not available.
    private static func lock(_ path: String) -> Int32? {
        let descriptor = open(path, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC)
        guard descriptor >= 0 else { return nil }
        if wiber_lock(descriptor) == 0 { return descriptor }
        close(descriptor)
        return nil
    }

    private static func remove(_ path: String, unlocking lock: Int32) {
        // The next server tries again to remove whatever remains.
        try? FileManager.default.removeItem(atPath: path)
        close(lock)
    }
}
