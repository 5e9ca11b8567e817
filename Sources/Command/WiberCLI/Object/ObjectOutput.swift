import Foundation
import Glibc
import WiberAdminClient
import WiberBase
import WiberNodeClient

/// The file, device or standard output that `wiber object get` writes.
struct ObjectOutput {
    /// The path, or `-` for standard output.
    let path: String
    /// The type of the existing file, such as `S_IFREG`.
    private let existingType: mode_t?

    /// Chooses the output for a destination, which may be a directory.
    ///
    /// In a directory, only the last part of the object's name is used, because the writer of an
    /// object must not be able to choose where its readers write.
    init(_ destination: String, object: String) throws {
        var path = destination
        if destination != "-", destination.hasSuffix("/") || Self.type(of: path) == S_IFDIR {
            let last = object.utf8.split(separator: UInt8(ascii: "/")).last
            guard let name = last.flatMap(String.init), ![".", ".."].contains(name),
                !name.utf8.contains(0)
            else {
                throw ClientError.failed(
                    .badArguments,
                    "The object's name is not a file name. Pass -O FILE."
                )
            }
            path = (path.hasSuffix("/") ? path : path + "/") + name
        }
        self.path = path
        existingType = path == "-" ? S_IFIFO : Self.type(of: path)
    }

    /// Whether the output is a regular file, as opposed to a device or a pipe.
    var isFile: Bool { existingType == nil || replacesFile }
    var replacesFile: Bool { existingType == S_IFREG }

    /// Passes a function that writes to `body`, and gives a file its name only if `body` succeeds.
    func write(_ body: (_ write: ([UInt8]) throws -> Void) async throws -> Void) async throws {
        guard isFile else {
            let descriptor = path == "-" ? dup(STDOUT_FILENO) : open(path, O_WRONLY | O_CLOEXEC)
            guard descriptor >= 0 else { throw OutputFile.failure(path) }
            defer { close(descriptor) }
            let name = path == "-" ? "standard output" : path
            return try await body { try OutputFile.write($0[...], to: descriptor, path: name) }
        }
        let url = URL(fileURLWithPath: path)
        var old = stat()
        let file = try OutputFile(
            url.lastPathComponent,
            in: url.deletingLastPathComponent().path,
            temporarySuffix: ".\(UUID().uuidString.prefix(8)).part",
            mode: stat(path, &old) == 0 ? old.st_mode & 0o777 : 0o666
        )
        do {
            try await body { try file.write($0[...]) }
            try file.finish()
        } catch {
            file.discard()
            throw error
        }
    }

    private static func type(of path: String) -> mode_t? {
        var status = stat()
        return stat(path, &status) == 0 ? status.st_mode & S_IFMT : nil
    }
}
