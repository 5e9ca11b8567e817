import Glibc

/// A listing of the machine's zone files, which equals a later one unless a file has changed.
///
/// All its operations block.
struct ZoneFolder: Equatable, Sendable {
    /// The rules in the files.
    struct Contents: Sendable {
        var zones: [String: ZoneRules] = [:]
        /// The release of the IANA database, if the folder names it.
        var version: String?
        /// The names of the zones whose files are unreadable or invalid.
        var damaged: [String] = []
    }

    private static let versionFiles = ["tzdata.zi", "+VERSION"]
    /// The limits on a listing, which also end a cycle of links.
    private static let limit = (depth: 3, entries: 4_096, fileBytes: 64 << 10)

    let path: String
    /// The inode, the size and the time of the last change of each file, by its name.
    private var files: [String: [Int]] = [:]

    /// Lists a folder, which counts as empty if it is missing.
    init(path: String) {
        self.path = path
        var entriesLeft = Self.limit.entries
        list("", depth: 1, &entriesLeft)
    }

    private mutating func list(_ prefix: String, depth: Int, _ entriesLeft: inout Int) {
        guard let folder = opendir("\(path)/\(prefix)") else { return }
        defer { closedir(folder) }
        while entriesLeft > 0, let entry = readdir(folder) {
            entriesLeft -= 1
            // The record of an entry can be shorter than its type.
            guard let offset = MemoryLayout<dirent>.offset(of: \.d_name) else { return }
            let name = String(
                cString: (UnsafeRawPointer(entry) + offset).assumingMemoryBound(to: CChar.self)
            )
            // Zones start with a capital, unlike `localtime`, `right/`, `posix/` and the tables.
            let isZone = name.first?.isUppercase == true && name != "SECURITY"
            var status = stat()
            guard isZone || depth == 1 && Self.versionFiles.contains(name),
                fstatat(dirfd(folder), name, &status, 0) == 0
            else { continue }
            if status.st_mode & S_IFMT != S_IFDIR {
                files[prefix + name] = [
                    Int(truncatingIfNeeded: status.st_ino), Int(status.st_size),
                    status.st_ctim.tv_sec, status.st_ctim.tv_nsec,
                ]
            } else if depth < Self.limit.depth {
                list("\(prefix)\(name)/", depth: depth + 1, &entriesLeft)
            }
        }
    }

    /// Reads all listed files.
    func load() -> Contents {
        var contents = Contents()
        for name in files.keys.sorted() where !Self.versionFiles.contains(name) {
            contents.zones[name] = bytes(of: name).flatMap(ZoneRules.init)
            if contents.zones[name] == nil { contents.damaged.append(name) }
        }
        contents.version = Self.versionFiles.lazy.compactMap(version).first
        return contents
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
