public import WiberBackup
public import WiberBase
public import WiberTopic

/// Where objects of the archive are kept: a directory, or whatever else can do this.
///
/// It runs on threads of its own and may block there. What it does not do in time is waited for by nobody
/// but the limits of topics.
public protocol ArchiveStore: Sendable {
    /// The names in a folder; none if there is no such folder.
    func list(_ folder: String) throws(ArchiveError) -> [String]

    /// Stores an object, all of it or nothing; it is durable, and replaces one of the same name.
    func put(_ folder: String, _ name: String, _ bytes: [UInt8]) throws(ArchiveError)

    /// Reads an object.
    ///
    /// - Throws: ``ArchiveError``, also if it has more than `limit` bytes.
    func read(_ folder: String, _ name: String, limit: Int) throws(ArchiveError) -> [UInt8]
}

/// Why the archive did not do something, and what to do.
public enum ArchiveError: Error, Equatable, Sendable, CustomStringConvertible {
    /// The store said so.
    case failed(what: String, reason: String)
    /// An object is not what was written.
    case damaged(object: String, BackupError)
    /// A folder has more objects than anybody would read.
    case tooMany(folder: String)

    /// What is wrong, and what to do.
    public var description: String {
        switch self {
        case .failed(let what, let reason):
            "Archive error: cannot \(what): \(reason). Check that the archive is mounted,"
                + " writable and not full."
        case .damaged(let object, let error):
            "Archive object \(object) is corrupt (\(error)). Restore it from a copy of the"
                + " archive."
        case .tooMany(let folder):
            "Archive directory \(folder) has too many files to list. Move some of them elsewhere."
        }
    }
}

/// What the archive is to do.
public enum ArchiveJob: Sendable {
    /// Store an object.
    case put(folder: String, ArchiveName, [UInt8])
    /// Find the messages from one on, as far as one object has them.
    case read(folder: String, GroupID, from: Sequence, before: Sequence)

    /// Whether it writes.
    public var isWriting: Bool {
        switch self {
        case .put: true
        case .read: false
        }
    }

    /// The most names of a folder.
    private static let namesMax = 1 << 20

    /// Does it; blocks.
    public func run(on store: any ArchiveStore) throws(ArchiveError) -> ArchiveAnswer {
        switch self {
        case .put(let folder, let name, let bytes):
            try store.put(folder, name.file, bytes)
            return .stored
        case .read(let folder, let group, let from, let end):
            let files = try store.list(folder)
            guard files.count <= Self.namesMax else { throw .tooMany(folder: folder) }
            let names = files.compactMap { ArchiveName(file: $0) }
            guard let part = ArchivePart.find(among: names, from: from, before: end) else {
                return .nothing
            }
            let bytes = try store.read(folder, part.name.file, limit: ArchiveObject.lengthMax)
            do throws(BackupError) {
                let object = try ArchiveObject(bytes, part.name, group)
                let found = object.messages.filter {
                    $0.sequence >= part.from && $0.sequence <= part.through
                }
                return .messages(found, through: part.through)
            } catch {
                throw .damaged(object: folder + "/" + part.name.file, error)
            }
        }
    }
}

/// What became of an ``ArchiveJob``.
public enum ArchiveAnswer: Equatable, Sendable {
    /// The object is durable.
    case stored
    /// The messages, and up to where there are no others.
    case messages([ImportedMessage], through: Sequence)
    /// The archive has nothing in this range.
    case nothing
}
