public import WiberBackup

/// A failure of the archive.
public enum ArchiveError: Error, Equatable, Sendable, CustomStringConvertible {
    /// The store reported an error for the operation `what`.
    case failed(what: String, reason: String)
    /// An object is corrupt.
    case damaged(object: String, BackupError)
    /// A folder has too many objects to list.
    case tooMany(folder: String)

    /// The cause and the remedy, for the operator.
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
