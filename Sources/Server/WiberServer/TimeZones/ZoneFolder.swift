import Glibc

/// The machine's zone files, which are read one at a time.
///
/// All its operations block.
struct ZoneFolder: Sendable {
    /// The file of a zone.
    struct File: Sendable {
        /// `nil` if the file is unreadable or invalid.
        let rules: ZoneRules?

        var isDamaged: Bool { rules == nil }
    }

    private static let versionFiles: [String] = ["tzdata.zi", "+VERSION"]
    private static let limit: (depth: Int, fileBytes: Int) = (3, 64 << 10)

    let path: String

    /// The release of the IANA database, `unknown` if the folder does not name it, or `nil` if
    /// the folder has no zones.
    var version: String? {
        Self.versionFiles.lazy.compactMap(version).first
            ?? file(of: "Etc/UTC").map { _ in "unknown" }
    }

    /// Reads the file of a zone, or returns `nil` if it has none.
    ///
    /// A name that no zone could have is never used as a path.
    func file(of name: String) -> File? {
        let parts: [Substring] = name.split(separator: "/", omittingEmptySubsequences: false)
        // Zones start with a capital, unlike `..`, `localtime`, `right/`, `posix/` and the tables.
        var status: stat = stat()
        guard parts.count <= Self.limit.depth, name != "SECURITY",
            parts.allSatisfy({ $0.first?.isUppercase == true }),
            stat("\(path)/\(name)", &status) == 0, status.st_mode & S_IFMT != S_IFDIR
        else { return nil }
        return File(rules: bytes(of: name).flatMap(ZoneRules.init))
    }

    /// Returns the last word of a first line such as `# version 2026a`.
    private func version(in name: String) -> String? {
        guard let word = bytes(of: name)?.prefix(while: { $0 != 10 }).split(separator: 32).last,
            word.count <= 32, word.starts(with: "2".utf8),
            word.allSatisfy({ (33...126).contains($0) })
        else { return nil }
        return String(decoding: word, as: UTF8.self)
    }

    /// Returns the start of a file, or `nil` unless it is a regular one.
    private func bytes(of name: String) -> [UInt8]? {
        // Opening a pipe would otherwise wait for its writer.
        let file = open("\(path)/\(name)", O_RDONLY | O_NONBLOCK | O_CLOEXEC | O_NOCTTY)
        guard file >= 0 else { return nil }
        defer { close(file) }
        var status = stat()
        guard fstat(file, &status) == 0, status.st_mode & S_IFMT == S_IFREG else { return nil }
        var bytes = [UInt8](repeating: 0, count: min(Int(status.st_size), Self.limit.fileBytes))
        let count = bytes.withUnsafeMutableBytes { read(file, $0.baseAddress, $0.count) }
        return count == bytes.count ? bytes : nil
    }
}
