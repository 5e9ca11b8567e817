import Foundation

/// The files and environment variables that a configuration file can refer to.
struct SettingsSource {
    /// The total length of a file, its included files and its environment variables, in bytes.
    static let lengthMax = 64 << 20

    var environment: [String: String] = [:]
    /// Returns the start of a file, which is longer than ``lengthMax`` if the file is.
    var read: (_ path: String) -> [UInt8]? = { _ in nil }

    /// The file system and the environment of this process.
    static var process: Self {
        Self(environment: ProcessInfo.processInfo.environment) { path in
            do {
                let file = try FileHandle(forReadingFrom: URL(filePath: path))
                return Array(try file.read(upToCount: lengthMax + 1) ?? Data())
            } catch {
                return nil
            }
        }
    }

    /// The path of a file that `parent` includes.
    ///
    /// As in nats-server, even a name that starts with `/` is relative to the parent's directory,
    /// and `..` does not follow symbolic links.
    static func path(of name: String, includedBy parent: String) -> String {
        var parts: [Substring] = []
        for part in parent.split(separator: "/").dropLast() + name.split(separator: "/") {
            if part == "..", let last = parts.last, last != ".." {
                parts.removeLast()
            } else if part != "." {
                parts.append(part)
            }
        }
        return (parent.hasPrefix("/") ? "/" : "") + parts.joined(separator: "/")
    }
}
