import Glibc
import WiberBackup

/// An archive in a directory, such as a network file system that all nodes mount.
///
/// An object is written as `<name>.<random number>.partial`, synced and renamed. As in a bucket, a
/// folder exists only while it has contents. The root is never created, because a later mount there
/// would hide its contents.
struct DirectoryArchive: ArchiveStore {
    private static let temporarySuffix = ".partial"

    private let root: String

    init(_ root: String) { self.root = root }

    func list(_ folder: String) throws(ArchiveError) -> [String] {
        try names(in: folder).filter { !$0.hasSuffix(Self.temporarySuffix) }.sorted()
    }

    func put(_ path: String, _ bytes: [UInt8]) throws(ArchiveError) {
        let parts = try ArchivePath.parts(of: path)
        var attempts = 0
        while true {
            do throws(FileFailure) {
                return try write(bytes, to: parts)
            } catch {
                // A deletion may remove the folder while that is still empty.
                attempts += 1
                guard error.number == ENOENT, attempts < 8 else {
                    throw failure("store \(path)", error)
                }
            }
        }
    }

    func read(_ path: String, _ range: Range<Int>) throws(ArchiveError) -> [UInt8] {
        let file = self.path(try ArchivePath.parts(of: path))
        do {
            return try FileCalls.read(file, range)
        } catch {
            throw isAbsent(error) ? .missing(object: path) : failure("read \(path)", error)
        }
    }

    func remove(_ paths: [String]) throws(ArchiveError) {
        for step in ArchivePath.deletionSteps(paths) {
            var folders: Set<[String]> = []
            for object in step {
                let parts = try ArchivePath.parts(of: object)
                let file = path(parts)
                if unlink(file) != 0, case let error = FileFailure(file), !isAbsent(error) {
                    throw failure("delete \(object)", error)
                }
                folders.insert(Array(parts.dropLast()))
            }
            for folder in folders { try finishDeletion(in: folder) }
        }
    }

    func removeUnfinished(
        in folder: String,
        where isAbandoned: (String) -> Bool
    ) throws(ArchiveError) {
        let files = try names(in: folder).filter { file in
            let name = file.split(separator: ".", omittingEmptySubsequences: false).dropLast(2)
            return file.hasSuffix(Self.temporarySuffix) && isAbandoned(name.joined(separator: "."))
        }
        try remove(files.map { folder + "/" + $0 })
        try finishDeletion(in: ArchivePath.parts(of: folder))
    }

    private func path(_ parts: some Sequence<String>) -> String {
        ([root] + parts).joined(separator: "/")
    }

    private func names(in folder: String) throws(ArchiveError) -> [String] {
        let directory = path(try ArchivePath.parts(of: folder))
        do {
            return try FileCalls.names(in: directory)
        } catch {
            guard isAbsent(error) else { throw failure("list \(directory)", error) }
            return []
        }
    }

    private func write(_ bytes: [UInt8], to parts: [String]) throws(FileFailure) {
        for depth in parts.indices.dropFirst() {
            let folder = path(parts[..<depth])
            guard mkdir(folder, 0o700) == 0 || errno == EEXIST else { throw FileFailure(folder) }
        }
        let file = path(parts)
        let temporary = "\(file).\(UInt32.random(in: 0 ... .max))\(Self.temporarySuffix)"
        do throws(FileFailure) {
            try FileCalls.create(temporary, bytes)
            guard rename(temporary, file) == 0 else { throw FileFailure(file) }
        } catch {
            unlink(temporary)
            throw error
        }
        // Another writer may have created a folder without having synced its parent yet.
        for depth in parts.indices.reversed() { try FileCalls.sync(folder: path(parts[..<depth])) }
    }

    /// Removes the folders that have become empty, and makes the deletions durable.
    private func finishDeletion(in folder: [String]) throws(ArchiveError) {
        var parts = folder
        while !parts.isEmpty, rmdir(path(parts)) == 0 || errno == ENOENT { parts.removeLast() }
        do {
            try FileCalls.sync(folder: path(parts))
        } catch {
            guard isAbsent(error) else { throw failure("delete from \(path(folder))", error) }
        }
    }

    /// Whether a file or folder does not exist, although the archive itself does.
    private func isAbsent(_ error: FileFailure) -> Bool {
        error.number == ENOENT && FileCalls.isDirectory(root)
    }

    private func failure(_ what: String, _ error: FileFailure) -> ArchiveError {
        if [ENOENT, ENOTDIR].contains(error.number), !FileCalls.isDirectory(root) {
            return .failed(what: what, reason: "\(root) is not a directory. Create or mount it.")
        }
        let remedy =
            switch error.number {
            case EACCES, EPERM: "Give this user access to the directory."
            case EROFS: "Mount it writable. Under systemd, also add it to ReadWritePaths=."
            case ENOSPC, EDQUOT: "Free space on that file system."
            case _: "Check that file system."
            }
        return .failed(what: what, reason: "\(error). \(remedy)")
    }
}
