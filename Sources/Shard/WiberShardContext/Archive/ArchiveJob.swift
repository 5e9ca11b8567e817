public import WiberBackup
public import WiberBase
public import WiberTopic

/// A unit of work for an archive thread.
public enum ArchiveJob: Sendable {
    /// Stores an object.
    case put(folder: String, ArchiveName, [UInt8])
    /// Reads the messages from `from` on, up to `before` or the end of one object.
    case read(folder: String, GroupID, from: Sequence, before: Sequence)

    /// The maximum number of objects in a folder.
    private static let namesMax = 1 << 20

    /// Whether the job writes to the archive.
    public var isWriting: Bool {
        switch self {
        case .put: true
        case .read: false
        }
    }

    /// Runs the job, blocking the calling thread.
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

/// The result of a successful ``ArchiveJob``.
public enum ArchiveAnswer: Equatable, Sendable {
    /// The object is durable.
    case stored
    /// All archived messages of the requested range, up to and including `through`.
    case messages([ImportedMessage], through: Sequence)
    /// The archive has no messages in the requested range.
    case nothing
}
