import Glibc

/// When a log file is rotated, and how many files are kept.
package struct LogRotation: Sendable {
    /// The size at which a file is rotated, in bytes.
    package var sizeMax = 16 << 20
    /// The files that are kept, the newest included; at least 2.
    package var filesMax = 4
    /// Receives the path of the oldest file, which may not exist, and returns lines for the new one.
    var willDelete: @Sendable (String) -> [UInt8] = { _ in [] }
}

/// A log file that is rotated by size: `NAME` is the newest, `NAME.1` the one before it.
///
/// ``LogRotation`` limits the number and the size of the files.
struct LogFile: ~Copyable {
    private let path: String
    private let rotation: LogRotation
    private var descriptor: Int32
    private var size: Int

    /// Opens the file for appending, and creates it if necessary.
    ///
    /// - Throws: ``LogFileError``
    init(path: String, rotation: LogRotation = LogRotation()) throws(LogFileError) {
        self.path = path
        self.rotation = rotation
        descriptor = Self.open(path)
        guard descriptor >= 0 else {
            throw LogFileError(path: path, code: errno)
        }
        size = max(0, Int(lseek(descriptor, 0, SEEK_END)))
    }

    deinit { Glibc.close(descriptor) }

    private static func open(_ path: String) -> Int32 {
        Glibc.open(path, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0o600)
    }

    /// Appends complete lines.
    mutating func write(_ bytes: [UInt8]) {
        size += writeAll(bytes, to: descriptor)
        if size >= rotation.sizeMax { rotate() }
    }

    /// Reopens the path, which may now be a different file.
    ///
    /// - Returns: the error if the old file stays in use, or `nil`.
    mutating func reopen() -> LogFileError? {
        let next = Self.open(path)
        guard next >= 0 else {
            return LogFileError(path: path, code: errno)
        }
        Glibc.close(descriptor)
        descriptor = next
        size = max(0, Int(lseek(descriptor, 0, SEEK_END)))
        return nil
    }

    private mutating func rotate() {
        let lines = rotation.willDelete("\(path).\(rotation.filesMax - 1)")
        defer { size += writeAll(lines, to: descriptor) }
        for number in stride(from: rotation.filesMax - 1, to: 0, by: -1) {
            rename(number == 1 ? path : "\(path).\(number - 1)", "\(path).\(number)")
        }
        size = 0
        let next = Self.open(path)
        // If no new file can be opened, keep writing to the renamed one for another `sizeMax`
        // bytes. Rotating again at once would delete the older files.
        guard next >= 0 else { return }
        Glibc.close(descriptor)
        descriptor = next
    }
}

/// Why a log file cannot be opened.
struct LogFileError: Error, CustomStringConvertible {
    let path: String
    /// The value of `errno`.
    let code: Int32
    private var reason: String { String(cString: strerror(code)) }
    var description: String {
        "Cannot write the log file \(path): \(reason). Check the directory's owner and"
            + " permissions."
    }
}
