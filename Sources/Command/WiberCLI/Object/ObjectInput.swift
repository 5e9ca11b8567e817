import Glibc
import NIOPosix
import WiberAdminClient
import WiberTerminal

/// The file or standard input that `wiber object put` reads, with a progress line.
final class ObjectInput: AsyncSequence, AsyncIteratorProtocol {
    private static let readLength = 128 << 10

    private let path: String
    private let descriptor: Int32
    private var progress: ProgressBar
    /// The number of bytes that were read.
    private var count = 0

    /// Opens a file, or standard input if `path` is `-`.
    init(_ path: String) throws {
        self.path = path == "-" ? "standard input" : path
        descriptor = path == "-" ? dup(STDIN_FILENO) : open(path, O_RDONLY | O_CLOEXEC)
        var status = stat()
        guard descriptor >= 0, fstat(descriptor, &status) == 0 else {
            throw OutputFile.failure(self.path)
        }
        let isFile = status.st_mode & S_IFMT == S_IFREG
        progress = ProgressBar(bytes: isFile ? Int(status.st_size) : nil)
    }

    deinit { close(descriptor) }

    func makeAsyncIterator() -> ObjectInput { self }

    /// Returns the next bytes, no bytes if a pipe has none for a moment, or `nil` at the end.
    ///
    /// - Throws: ``ClientError`` if reading fails, or if the user has pressed Ctrl-C.
    func next() async throws -> [UInt8]? {
        let bytes = try await NIOThreadPool.singleton.runIfActive { [descriptor, path] in
            try Self.read(descriptor, path: path)
        }
        // Ctrl-C also ends the writer of a pipe, which looks like the end of the input.
        try Interruption.check()
        count += bytes?.count ?? 0
        progress.show(count)
        return bytes
    }

    /// Removes the progress line.
    func hideProgress() { progress.finish() }

    private static func read(_ descriptor: Int32, path: String) throws -> [UInt8]? {
        var request = pollfd(fd: descriptor, events: Int16(POLLIN), revents: 0)
        guard poll(&request, 1, 100) > 0 else { return [] }
        var bytes = [UInt8](repeating: 0, count: readLength)
        let count = Glibc.read(descriptor, &bytes, readLength)
        guard count >= 0 || errno == EINTR || errno == EAGAIN else {
            throw OutputFile.failure(path)
        }
        bytes.removeLast(readLength - Swift.max(0, count))
        return count == 0 ? nil : bytes
    }
}
