import Foundation
import Glibc
import Synchronization
import WiberAdminClient
import WiberBackup
import WiberShardContext

/// An archive in a directory, such as a network file system that all nodes mount.
///
/// An object is written under a temporary name, synced and renamed. Then the directory is synced. A
/// later writer to the same folder removes the temporary files of crashed writers.
final class DirectoryArchive: ArchiveStore {
    private static let temporarySuffix = ".partial"
    /// The age in seconds after which a temporary file counts as abandoned.
    private static let leftoverAge = 3_600

    private let root: String
    /// The folders that this process has created and cleared of abandoned files.
    private let folders = Mutex<Set<String>>([])

    init(_ root: String) { self.root = root }

    func list(_ folder: String) throws(ArchiveError) -> [String] {
        try checkRoot()
        do {
            return try FileManager.default.contentsOfDirectory(atPath: path(folder))
        } catch {
            // Only a missing folder counts as empty. Any other failure is an error.
            var status = stat()
            guard stat(path(folder), &status) != 0, errno == ENOENT else {
                throw .failed(what: "list \(path(folder))", reason: error.localizedDescription)
            }
            try checkRoot()
            return []
        }
    }

    func put(_ object: String, _ bytes: [UInt8]) throws(ArchiveError) {
        try checkRoot()
        var parts = object.split(separator: "/").map(String.init)
        let name = parts.removeLast()
        let folder = parts.joined(separator: "/")
        do {
            try prepare(folder)
            let file = try OutputFile(name, in: path(folder), temporarySuffix: Self.temporarySuffix)
            try file.write(bytes[...])
            try file.finish()
        } catch {
            throw .failed(what: "store \(object)", reason: "\(error)")
        }
    }

    func read(_ object: String, _ range: Range<Int>) throws(ArchiveError) -> [UInt8] {
        do {
            let file = try FileHandle(forReadingFrom: URL(filePath: path(object)))
            defer { try? file.close() }
            try file.seek(toOffset: UInt64(range.lowerBound))
            return [UInt8](try file.read(upToCount: range.count) ?? Data())
        } catch {
            throw .failed(what: "read \(object)", reason: error.localizedDescription)
        }
    }

    func remove(_ paths: [String]) throws(ArchiveError) {
        for object in paths { unlink(path(object)) }
    }

    func removeUnfinished(
        in folder: String,
        where isAbandoned: (String) -> Bool
    ) throws(ArchiveError) {}

    private func path(_ folder: String) -> String { root + "/" + folder }

    /// Fails if the root directory is missing.
    ///
    /// The root is never created, because a later mount there would hide its contents.
    private func checkRoot() throws(ArchiveError) {
        var status = stat()
        guard stat(root, &status) == 0 else {
            throw .failed(what: "find \(root)", reason: String(cString: strerror(errno)))
        }
        guard status.st_mode & S_IFMT == S_IFDIR else {
            throw .failed(what: "use \(root)", reason: "not a directory")
        }
    }

    /// Creates a folder durably and removes its abandoned temporary files.
    private func prepare(_ folder: String) throws {
        guard folders.withLock({ !$0.contains(folder) }) || !exists(path(folder)) else { return }
        var made = root
        for part in folder.split(separator: "/") {
            let parent = made
            made += "/" + part
            guard mkdir(made, 0o700) == 0 || errno == EEXIST else {
                throw OutputFile.failure(made)
            }
            try OutputFile.sync(folder: parent)
        }
        removeLeftovers(path(folder))
        folders.withLock { _ = $0.insert(folder) }
    }

    private func exists(_ path: String) -> Bool {
        var status = stat()
        return stat(path, &status) == 0
    }

    private func removeLeftovers(_ folder: String) {
        guard let names = try? FileManager.default.contentsOfDirectory(atPath: folder) else {
            return
        }
        let now = Int(time(nil))
        for name in names where name.hasSuffix(Self.temporarySuffix) {
            var status = stat()
            let path = folder + "/" + name
            guard stat(path, &status) == 0, now - status.st_mtim.tv_sec > Self.leftoverAge else {
                continue
            }
            unlink(path)
        }
    }
}
