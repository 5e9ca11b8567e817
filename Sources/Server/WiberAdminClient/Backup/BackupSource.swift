import Foundation
import Glibc
package import WiberBackup
import WiberBase
import WiberNodeClient

/// A backup to read: a directory, the objects in a store, a single file, or standard input.
package struct BackupSource {
    /// A function that returns the next bytes of a file, or `nil` at its end.
    typealias Pieces = () async throws -> ArraySlice<UInt8>?

    private enum Location {
        case folder(String)
        case objects(BackupObjects)
        /// A regular file, or a named pipe, which can be read only once.
        case file(isRegular: Bool)
        case stream(Int32)
    }

    private let location: Location
    /// The name to use in error messages.
    package let path: String

    /// The backup at `path`, or on standard input for `-`.
    ///
    /// The table of contents of a backup directory stands for the whole directory.
    package init(_ path: String) {
        self.path = path == "-" ? "standard input" : path
        var status = stat()
        let kind = stat(path, &status) == 0 ? status.st_mode & S_IFMT : 0
        let url = URL(filePath: path)
        if path == "-" {
            location = .stream(STDIN_FILENO)
        } else if kind == S_IFDIR {
            location = .folder(path)
        } else if url.lastPathComponent == BackupFile.contents {
            location = .folder(url.deletingLastPathComponent().relativePath)
        } else {
            location = .file(isRegular: kind == S_IFREG)
        }
    }

    init(_ objects: BackupObjects) {
        (location, path) = (.objects(objects), objects.access.location)
    }

    /// Whether the backup is encrypted, and therefore authenticated.
    package var isEncrypted: Bool {
        guard case .objects(let objects) = location else { return false }
        return objects.key != .plain
    }

    /// Whether the backup can be read more than once.
    package var isRereadable: Bool {
        switch location {
        case .folder, .objects: true
        case .file(let isRegular): isRegular
        case .stream: false
        }
    }

    /// Verifies each block and passes it to `visit` in order, with its bytes.
    ///
    /// In a backup directory, `selection` limits reading to the files of its topics.
    ///
    /// - Throws: ``ClientError`` if the backup is damaged or incomplete, or the error of `visit`.
    package func forEachBlock(
        of selection: BackupSelection = BackupSelection(),
        _ visit: (BackupItem, ArraySlice<UInt8>) async throws -> Void
    ) async throws {
        do {
            switch location {
            case .folder(let folder): try await visitFolder(folder, selection, visit)
            case .objects: try await visitFolder(path, selection, visit)
            case .file: try await visitFile(visit)
            case .stream(let descriptor):
                var check = BackupCheck()
                try await Self.visit({ try Self.read(descriptor, path) }, &check, visit)
                guard check.isComplete else { throw BackupError.incomplete }
            }
        } catch let error as BackupError {
            throw ClientError.backup(path: path, error)
        }
    }

    /// Reads a saved stream, or the file of one topic from a backup directory.
    private func visitFile(
        _ visit: (BackupItem, ArraySlice<UInt8>) async throws -> Void
    ) async throws {
        var check = BackupCheck()
        try await Self.open(path) { try await Self.visit($0, &check, visit) }
        if check.isComplete { return }
        if check.usersChecksum != nil, URL(filePath: path).lastPathComponent == BackupFile.users {
            throw ClientError.file(
                path: path,
                reason: "This file cannot be verified alone. Name the backup's directory."
            )
        }
        guard check.isBetweenTopics, check.topics.count == 1 else { throw BackupError.incomplete }
        // A topic's file has the same bytes as a stream that was interrupted after its first topic.
        // Only the name tells them apart. A long name ends in `~` and the topic's position.
        let name = URL(filePath: path).lastPathComponent
        let expected = BackupFile.name(of: check.topics[0].name, index: 0)
        guard name.prefix(while: { $0 != "~" }) == expected.prefix(while: { $0 != "~" }) else {
            throw ClientError.file(
                path: path,
                reason: """
                    The file ends after topic \(check.topics[0].name), so the backup may have been \
                    interrupted. To use only this topic, rename the file to \(expected).
                    """
            )
        }
    }

    private func visitFolder(
        _ folder: String,
        _ selection: BackupSelection,
        _ visit: (BackupItem, ArraySlice<UInt8>) async throws -> Void
    ) async throws {
        let contents = try await contents(of: folder)
        for (index, entry) in contents.topics.enumerated()
        where selection.includes(TopicName(qualified: entry.name)) {
            // Only a queue's own first block tells that a topic with this name has its dead jobs.
            var dead: TopicName?
            try await visitTopic(index, of: contents, in: folder) { item, bytes in
                if case .topic(let topic) = item, let part = FormerPart(topic, bytes),
                    part.kind == .jobs
                {
                    dead = FormerPart.Kind.dead.topic(of: part.queue)
                }
                try await visit(item, bytes)
            }
            guard let dead, !selection.includes(dead),
                let other = contents.topics.firstIndex(where: { $0.name == ByteString(dead) })
            else { continue }
            try await visitTopic(other, of: contents, in: folder, visit)
        }
        guard let checksum = contents.usersChecksum, selection.topic == nil else { return }
        var check = BackupCheck()
        try await open(BackupFile.users, in: folder) { try await Self.visit($0, &check, visit) }
        guard check.isBetweenTopics, check.topics.isEmpty else { throw BackupError.otherTopics }
        guard check.usersChecksum == checksum else { throw BackupError.incomplete }
    }

    private func visitTopic(
        _ index: Int,
        of contents: ContentsBlock,
        in folder: String,
        _ visit: (BackupItem, ArraySlice<UInt8>) async throws -> Void
    ) async throws {
        let entry = contents.topics[index]
        let name = BackupFile.name(of: entry.name, index: index)
        do {
            var check = BackupCheck()
            try await open(name, in: folder) { try await Self.visit($0, &check, visit) }
            guard check.isBetweenTopics else { throw BackupError.incomplete }
            guard check.topics == [entry] else { throw BackupError.otherTopics }
        } catch let error as BackupError {
            throw ClientError.backup(path: folder + "/" + name, error)
        }
    }

    private func contents(of folder: String) async throws -> ContentsBlock {
        let path = folder + "/" + BackupFile.contents
        var exists = access(path, F_OK) == 0
        if case .objects(let objects) = location { exists = objects.has(BackupFile.contents) }
        guard exists else {
            throw ClientError.file(
                path: path,
                reason:
                    "The file is missing, so this is not a complete backup. Check the path,"
                    + " or run the backup again."
            )
        }
        var found: ContentsBlock?
        try await open(BackupFile.contents, in: folder) { next in
            var splitter = BlockSplitter()
            while let piece = try await next() {
                guard found == nil else { throw BackupError.tooMuch }
                splitter.append(piece)
                if let (block, _) = try splitter.next() { found = try ContentsBlock(block) }
            }
            guard found != nil else { throw BackupError.incomplete }
            guard !splitter.hasRest else { throw BackupError.tooMuch }
        }
        guard let found else { throw BackupError.incomplete }
        return found
    }

    private static func visit(
        _ next: Pieces,
        _ check: inout BackupCheck,
        _ visit: (BackupItem, ArraySlice<UInt8>) async throws -> Void
    ) async throws {
        var splitter = BlockSplitter()
        while let piece = try await next() {
            splitter.append(piece)
            while let (block, bytes) = try splitter.next() {
                try await visit(try check.take(block), bytes)
            }
        }
        guard !splitter.hasRest else { throw BackupError.incomplete }
    }

    private func open(
        _ name: String,
        in folder: String,
        _ body: (@escaping Pieces) async throws -> Void
    ) async throws {
        guard case .objects(let objects) = location else {
            return try await Self.open(folder + "/" + name, body)
        }
        try await body(objects.pieces(of: name))
    }

    private static func open(
        _ path: String,
        _ body: (@escaping Pieces) async throws -> Void
    ) async throws {
        let descriptor = Glibc.open(path, O_RDONLY | O_CLOEXEC)
        guard descriptor >= 0 else { throw OutputFile.failure(path) }
        defer { close(descriptor) }
        try await body { try read(descriptor, path) }
    }

    private static func read(_ descriptor: Int32, _ path: String) throws -> ArraySlice<UInt8>? {
        var piece = [UInt8](repeating: 0, count: 256 << 10)
        while true {
            let count = piece.withUnsafeMutableBytes {
                Glibc.read(descriptor, $0.baseAddress, $0.count)
            }
            if count < 0, errno == EINTR { continue }
            guard count >= 0 else { throw OutputFile.failure(path) }
            return count == 0 ? nil : piece[..<count]
        }
    }
}
