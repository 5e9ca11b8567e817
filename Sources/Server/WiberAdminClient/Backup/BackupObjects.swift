import Foundation
import WiberBackup
import WiberBase

/// A backup in a store, where each file of a backup directory is a series of numbered objects.
///
/// An object is named `<file>.000001`, followed by the suffix of its key. The checksums of the
/// blocks reveal an object that is missing or out of place.
struct BackupObjects {
    /// The size of each object of a file except the last, in bytes.
    static let objectBytes = 16 << 20

    let access: StoreAccess
    private let names: Set<String>
    /// The key of the list of contents, which all other objects have too.
    let key: ArchiveKeyID

    /// `names` is the listing of the backup.
    init(_ access: StoreAccess, names: [String]) {
        let contents = Self.name(BackupFile.contents, 1, .plain)
        (self.access, self.names) = (access, Set(names))
        key = ArchiveKeyID(path: names.filter { $0.hasPrefix(contents) }.max() ?? "")
    }

    /// Returns whether an object is the first one of a file.
    static func isPart(_ name: String) -> Bool { name.contains(".wbk.000001") }

    static func name(_ file: String, _ number: Int, _ key: ArchiveKeyID) -> String {
        file + String(format: ".%06ld", number) + key.suffix
    }

    func has(_ file: String) -> Bool { names.contains(Self.name(file, 1, key)) }

    /// Returns a function that reads the next object of a file, or `nil` after the last one.
    func pieces(of file: String) -> BackupSource.Pieces {
        var number = 0
        return {
            number += 1
            let name = Self.name(file, number, key)
            guard names.contains(name) || number == 1 else { return nil }
            return try await access.run { try $0.read(name, 0..<Self.objectBytes) }[...]
        }
    }
}

/// A file of a backup that is being written as objects.
final class ObjectOutput: BackupOutput {
    private let file: String
    private let access: StoreAccess
    private var pending: [UInt8] = []
    private var count = 0

    init(_ file: String, in access: StoreAccess) { (self.file, self.access) = (file, access) }

    func write(_ bytes: ArraySlice<UInt8>) throws {
        var rest = bytes
        while !rest.isEmpty {
            if pending.count == BackupObjects.objectBytes { try finish() }
            let piece = rest.prefix(BackupObjects.objectBytes - pending.count)
            pending += piece
            rest = rest.dropFirst(piece.count)
        }
    }

    /// Uploads and verifies the bytes that were written since the last object.
    func finish() throws {
        count += 1
        try access.store.putAndVerify(BackupObjects.name(file, count, access.key), pending)
        pending.removeAll(keepingCapacity: true)
    }
}
