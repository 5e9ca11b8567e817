import Foundation
import Glibc
package import WiberBackup

/// The destination of a backup: a directory with one file per topic, or a single stream.
package final class BackupTarget {
    private enum Location {
        case folder(String)
        case stream(Int32)
    }

    private let location: Location
    private var file: OutputFile?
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

    /// Writes to an open file or pipe, which the caller must close.
    package init(stream descriptor: Int32) { location = .stream(descriptor) }

    package func begin(_ topic: String) throws {
        guard case .folder(let folder) = location else { return }
        file = try OutputFile(
            BackupFile.name(of: topic, index: count),
            in: folder,
            temporarySuffix: BackupFile.temporarySuffix
        )
        count += 1
    }

    package func write(_ bytes: ArraySlice<UInt8>) throws {
        switch location {
        case .folder: try file?.write(bytes)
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
        switch location {
        case .stream: try write(contents.encoded[...])
        case .folder(let folder):
            let file = try OutputFile(
                BackupFile.contents,
                in: folder,
                temporarySuffix: BackupFile.temporarySuffix
            )
            try file.write(contents.encoded[...])
            try file.finish()
        }
    }
}
