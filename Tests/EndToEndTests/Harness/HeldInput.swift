import Foundation
import Glibc

/// A named pipe that holds back the end of a file, so that its reader cannot finish early.
final class HeldInput {
    let pipe: URL
    private let file: URL
    private let length: Int
    /// The reader sees no end of its input while this is open.
    private let holder: FileHandle
    private let head: ChildProcess

    init(_ file: URL, afterPercent percent: Int) throws {
        self.file = file
        pipe = file.appendingPathExtension(UUID().uuidString)
        length = try Data(contentsOf: file, options: .alwaysMapped).count * percent / 100
        guard mkfifo(pipe.path, 0o600) == 0 else { throw SystemError(call: "mkfifo") }
        let descriptor = open(pipe.path, O_RDWR | O_CLOEXEC)
        guard descriptor >= 0 else { throw SystemError(call: "open") }
        holder = FileHandle(fileDescriptor: descriptor, closeOnDealloc: true)
        head = try Self.start(["head", "-c", "\(length)", file.path], into: pipe)
    }

    /// Writes the rest of the file, and ends the input.
    func finish() throws {
        _ = try head.wait(within: .seconds(90))
        _ = try Self.start(["tail", "-c", "+\(length + 1)", file.path], into: pipe)
            .wait(within: .seconds(90))
        try holder.close()
    }

    private static func start(_ command: [String], into pipe: URL) throws -> ChildProcess {
        try ChildProcess(
            command,
            folder: pipe.deletingLastPathComponent(),
            output: pipe,
            errors: pipe.appendingPathExtension("err")
        )
    }
}
