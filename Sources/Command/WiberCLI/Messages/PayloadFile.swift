import Glibc
import WiberBase
import WiberNodeClient

/// Reads message payloads from a file or from standard input.
enum PayloadFile {
    /// Reads a whole file, or standard input if `path` is `-`.
    ///
    /// - Throws: ``ClientError/file(path:reason:)`` if it is unreadable or larger than any
    ///   `max_payload`.
    static func read(_ path: String) throws -> [UInt8] {
        let descriptor = path == "-" ? STDIN_FILENO : open(path, O_RDONLY | O_CLOEXEC)
        guard descriptor >= 0 else { throw unreadable(path) }
        defer { if path != "-" { close(descriptor) } }
        var bytes: [UInt8] = []
        while try fill(&bytes, from: descriptor, path) {
            guard bytes.count > MessageSize.highest else { continue }
            throw failure(path, "A message holds at most 64 MiB. Split it into smaller messages.")
        }
        return bytes
    }

    /// Passes each non-empty line of standard input to `body`, as soon as it is complete.
    ///
    /// It blocks the main actor, on which the library never runs its own work.
    @MainActor
    static func forEachLine(_ body: @MainActor ([UInt8]) async throws -> Void) async throws {
        var bytes: [UInt8] = []
        var hasMore = true
        while hasMore {
            hasMore = try fill(&bytes, from: STDIN_FILENO, "-")
            var lines = bytes.split(separator: 10, omittingEmptySubsequences: false)
            bytes = hasMore ? Array(lines.removeLast()) : []
            for line in lines.map({ $0.last == 13 ? $0.dropLast() : $0 }) where !line.isEmpty {
                try checkLine(line.count)
                try await body(Array(line))
            }
            try checkLine(bytes.count)
        }
    }

    /// Appends what one read returns.
    ///
    /// Returns `false` at the end of the input.
    private static func fill(
        _ bytes: inout [UInt8],
        from descriptor: Int32,
        _ path: String
    ) throws -> Bool {
        var chunk = [UInt8](repeating: 0, count: 64 << 10)
        let count = Glibc.read(descriptor, &chunk, chunk.count)
        guard count >= 0 || errno == EINTR else { throw unreadable(path) }
        bytes += chunk.prefix(max(0, count))
        return count != 0
    }

    private static func checkLine(_ length: Int) throws {
        guard length > MessageSize.standard else { return }
        throw failure("-", "A line holds at most 1 MiB. Use --file for a larger message.")
    }

    private static func unreadable(_ path: String) -> ClientError {
        failure(path, "\(String(cString: strerror(errno))).")
    }

    private static func failure(_ path: String, _ reason: String) -> ClientError {
        .file(path: path == "-" ? "standard input" : path, reason: reason)
    }
}
