import Glibc
import WiberAdminClient

/// The file or standard input that `wiber object put` reads.
final class ObjectInput {
    private static let readLength = 128 << 10

    /// The size in bytes; `nil` for a pipe.
    let size: Int?
    private let path: String
    private let descriptor: Int32

    /// Opens a file, or standard input if `path` is `-`.
    init(_ path: String) throws {
        self.path = path == "-" ? "standard input" : path
        descriptor = path == "-" ? dup(STDIN_FILENO) : open(path, O_RDONLY | O_CLOEXEC)
        var status = stat()
        guard descriptor >= 0, fstat(descriptor, &status) == 0 else {
            throw OutputFile.failure(self.path)
        }
        size = status.st_mode & S_IFMT == S_IFREG ? Int(status.st_size) : nil
    }

    deinit { close(descriptor) }

    /// Returns the next bytes, no bytes if a pipe has none for a moment, or `nil` at the end.
    func next() throws -> [UInt8]? {
        var request = pollfd(fd: descriptor, events: Int16(POLLIN), revents: 0)
        guard poll(&request, 1, 100) > 0 else { return [] }
        var bytes = [UInt8](repeating: 0, count: Self.readLength)
        let count = read(descriptor, &bytes, Self.readLength)
        guard count >= 0 || errno == EINTR || errno == EAGAIN else {
            throw OutputFile.failure(path)
        }
        bytes.removeLast(Self.readLength - max(0, count))
        return count == 0 ? nil : bytes
    }
}
