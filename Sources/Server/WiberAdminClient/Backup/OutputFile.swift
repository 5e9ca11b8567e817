import Foundation
import Glibc
package import WiberNodeClient

/// A file that gets its final name only after it is complete and synced.
package final class OutputFile {
    private let folder: String
    private let name: String
    private let temporary: String
    private let descriptor: Int32

    /// Creates the file under a temporary name, which must not exist yet.
    ///
    /// - Throws: ``ClientError/file(path:reason:)``
    package init(
        _ name: String,
        in folder: String,
        temporarySuffix: String,
        mode: UInt32 = 0o600
    ) throws {
        self.folder = folder
        self.name = name
        temporary = folder + "/" + name + temporarySuffix
        descriptor = open(temporary, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, mode)
        guard descriptor >= 0 else { throw Self.failure(temporary) }
    }

    deinit { close(descriptor) }

    package func write(_ bytes: ArraySlice<UInt8>) throws {
        try Self.write(bytes, to: descriptor, path: temporary)
    }

    /// Syncs the file, renames it to its final name, and syncs the directory.
    package func finish() throws {
        guard fsync(descriptor) == 0 else { throw Self.failure(temporary) }
        let path = folder + "/" + name
        guard rename(temporary, path) == 0 else { throw Self.failure(path) }
        try Self.sync(folder: folder)
    }

    /// Deletes a file that will not be finished.
    package func discard() { unlink(temporary) }

    /// Writes all bytes, and continues after short or interrupted writes.
    package static func write(_ bytes: ArraySlice<UInt8>, to descriptor: Int32, path: String) throws
    {
        var rest = bytes
        while !rest.isEmpty {
            let count = rest.withUnsafeBytes { Glibc.write(descriptor, $0.baseAddress, $0.count) }
            if count < 0, errno == EINTR { continue }
            guard count > 0 else { throw failure(path) }
            rest = rest.dropFirst(count)
        }
    }

    package static func sync(folder: String) throws {
        let descriptor = open(folder, O_RDONLY | O_DIRECTORY | O_CLOEXEC)
        guard descriptor >= 0 else { throw failure(folder) }
        defer { close(descriptor) }
        guard fsync(descriptor) == 0 else { throw failure(folder) }
    }

    package static func failure(_ path: String) -> ClientError {
        ClientError.file(path: path, reason: String(cString: strerror(errno)))
    }
}
