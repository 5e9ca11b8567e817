public import WiberBase
public import WiberLog

/// The contents of the directory of index files when a node starts.
public struct IndexDirectory: Sendable {
    /// The files of this data directory that have an intact header, ordered by path.
    ///
    /// Their ranges can overlap, because a crash may leave the inputs of a merge beside its output.
    public private(set) var files: [IndexFile] = []
    /// The paths of all other files, which may contain subjects, and should therefore be zeroed.
    public private(set) var leftovers: [String] = []

    /// Reads the headers of all files, and blocks while it does.
    public init(on disk: any Disk, store: UniqueID) {
        for path in (try? Self.paths(on: disk)) ?? [] {
            if let file = IndexFile.read(path, on: disk), file.store == store {
                files.append(file)
            } else {
                leftovers.append(path)
            }
        }
    }

    static func paths(on disk: any Disk) throws(DiskError) -> [String] {
        try disk.list(IndexFile.directory).filter { $0.hasSuffix(IndexFile.suffix) }.sorted()
            .map { IndexFile.directory + "/" + $0 }
    }
}
