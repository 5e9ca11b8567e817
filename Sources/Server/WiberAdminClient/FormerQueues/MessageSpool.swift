import Crypto
import Foundation
import Glibc
import WiberBackup
import WiberNodeClient
import WiberTopic

/// Keeps a topic's blocks of messages for several passes, which a stream would not allow.
///
/// All but the first megabyte goes to a temporary file without a name. The backup may be encrypted,
/// so that file is encrypted too, with a key that exists only in memory.
final class MessageSpool {
    /// Reads the messages in order, with one block in memory.
    struct Reader {
        private let spool: MessageSpool
        private var index = 0
        private var rest: ArraySlice<ImportedMessage> = []

        /// The next message; `nil` at the end.
        var first: ImportedMessage? { rest.first }

        init(_ spool: MessageSpool) throws {
            self.spool = spool
            try advance()
        }

        /// Moves past ``first``.
        mutating func advance() throws {
            rest = rest.dropFirst()
            guard rest.isEmpty, index < spool.places.count else { return }
            rest = try MessageBlock(try Block.decode(try spool.block(at: index))).messages[...]
            index += 1
        }
    }

    private enum Place {
        case memory(ArraySlice<UInt8>)
        case file(FileHandle, offset: UInt64, length: Int)
    }

    private static let memoryMax = 1 << 20

    private let folder: String
    private let key = SymmetricKey(size: .bits256)
    private var places: [Place] = []
    private var memoryBytes = 0
    private var file: FileHandle?

    init(in folder: String = NSTemporaryDirectory()) { self.folder = folder }

    /// Adds an encoded block.
    ///
    /// - Throws: ``ClientError`` if the temporary file cannot be written.
    func append(_ bytes: ArraySlice<UInt8>) throws {
        guard memoryBytes + bytes.count > Self.memoryMax else {
            memoryBytes += bytes.count
            return places.append(.memory(bytes))
        }
        let sealed = try ChaChaPoly.seal(bytes, using: key).combined
        do {
            let file = try file ?? createFile()
            self.file = file
            let offset = try file.seekToEnd()
            try OutputFile.write(Array(sealed)[...], to: file.fileDescriptor, path: folder)
            places.append(.file(file, offset: offset, length: sealed.count))
        } catch ClientError.file(_, let reason) {
            throw ClientError.file(
                path: folder,
                reason: "\(reason). Converting a job queue of an earlier build needs a temporary"
                    + " copy of it. Set TMPDIR to a writable directory with enough space."
            )
        }
    }

    /// Calls `visit` with each message in order.
    func visitAll(_ visit: (ImportedMessage) -> Void) throws {
        var reader = try Reader(self)
        while let message = reader.first {
            visit(message)
            try reader.advance()
        }
    }

    private func createFile() throws -> FileHandle {
        var path = Array((folder + "/wiber-restore-XXXXXX").utf8CString)
        let descriptor = mkstemp(&path)
        guard descriptor >= 0 else { throw OutputFile.failure(folder) }
        unlink(path)
        return FileHandle(fileDescriptor: descriptor, closeOnDealloc: true)
    }

    private func block(at index: Int) throws -> ArraySlice<UInt8> {
        switch places[index] {
        case .memory(let bytes): return bytes
        case .file(let file, let offset, let length):
            try file.seek(toOffset: offset)
            let box = try ChaChaPoly.SealedBox(combined: try file.read(upToCount: length) ?? Data())
            return Array(try ChaChaPoly.open(box, using: key))[...]
        }
    }
}
