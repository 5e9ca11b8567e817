import Foundation
import Glibc
package import WiberBackup
import WiberNodeClient

/// A file of a backup that is being written.
protocol BackupOutput {
    func write(_ bytes: ArraySlice<UInt8>) throws
    /// Makes the file complete and durable.
    func finish() throws
}

extension OutputFile: BackupOutput {}

/// The destination of a backup: a directory or a store with one file per topic, or a single stream.
package final class BackupTarget {
    private enum Location {
        case folder(String)
        case objects(StoreAccess)
        case stream(Int32)
    }

    private let location: Location
    private var file: (any BackupOutput)?
    private var count = 0

    /// Uses an empty directory, and creates it if necessary.
    ///
    /// - Throws: ``ClientError/file(path:reason:)``, also if the directory is not empty.
    package init(folder: String) throws {
        if mkdir(folder, 0o700) == 0 {
            let parent = URL(filePath: folder).deletingLastPathComponent().path
            try OutputFile.sync(folder: parent.isEmpty ? "/" : parent)
        } else if errno != EEXIST {
            throw OutputFile.failure(folder)
        }
        let names: [String]
        do {
            names = try FileManager.default.contentsOfDirectory(atPath: folder)
        } catch {
            throw ClientError.file(path: folder, reason: error.localizedDescription)
        }
        guard names.isEmpty else {
            throw ClientError.file(
                path: folder,
                reason: "The directory is not empty. Choose a new or empty directory."
            )
        }
        location = .folder(folder)
    }

    /// Uses a store without objects, and encrypts the backup if the store has a key.
    ///
    /// - Throws: `ArchiveError`, or ``ClientError/file(path:reason:)`` if the store is not empty.
    package init(objects access: StoreAccess) throws {
        guard try access.store.list("").isEmpty else {
            throw ClientError.file(
                path: access.location,
                reason: "The location is not empty. Choose a new or empty one."
            )
        }
        location = .objects(access)
    }

    /// Writes to an open file or pipe, which the caller must close.
    package init(stream descriptor: Int32) { location = .stream(descriptor) }

    package func begin(_ topic: String) throws {
        file = try create(BackupFile.name(of: topic, index: count))
        count += 1
    }

    func beginUsers() throws { file = try create(BackupFile.users) }

    package func write(_ bytes: ArraySlice<UInt8>) throws {
        switch location {
        case .folder, .objects: try file?.write(bytes)
        case .stream(let descriptor):
            try OutputFile.write(bytes, to: descriptor, path: "standard output")
        }
    }

    /// Completes the current topic's file.
    package func end() throws {
        try file?.finish()
        file = nil
    }

    /// Completes the backup by writing its table of contents.
    package func finish(_ contents: ContentsBlock) throws {
        file = try create(BackupFile.contents)
        try write(contents.encoded[...])
        try end()
    }

    private func create(_ name: String) throws -> (any BackupOutput)? {
        switch location {
        case .folder(let folder):
            try OutputFile(name, in: folder, temporarySuffix: BackupFile.temporarySuffix)
        case .objects(let access): ObjectOutput(name, in: access)
        case .stream: nil
        }
    }
}
