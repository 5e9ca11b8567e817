public import WiberBackup
public import WiberBase

/// A unit of work for an archive thread.
public enum ArchiveJob: Sendable {
    /// Stores and verifies an object with messages.
    case upload(folder: String, ArchiveUpload)
    /// Stores and verifies a manifest.
    case putManifest(folder: String, ArchiveName, ArchiveManifest)
    /// Deletes the objects that are older than a stored manifest, and that it does not name.
    ///
    /// Without `candidates`, the job lists the folder, and also deletes interrupted uploads.
    case collect(
        folder: String,
        manifest: ArchiveName,
        kept: [ArchivedRange],
        candidates: [ArchiveName]?
    )
    /// Lists a cluster's folder.
    case list(folder: String)
    /// Deletes the objects of a deleted topic, unless its folder has the marker to keep them.
    case removeTopic(folder: String)
    /// Reads the index of an object.
    case readIndex(folder: String, ArchivedRange)
    /// Reads one page of an object.
    case readPage(folder: String, ArchiveName, ArchiveIndex.Page)

    /// Whether a reader waits for the job, which must therefore not queue behind the other kinds.
    public var isRead: Bool {
        switch self {
        case .readIndex, .readPage: true
        case .upload, .putManifest, .collect, .list, .removeTopic: false
        }
    }

    /// Runs the job, blocking the calling thread.
    public func run(on store: any ArchiveStore) throws(ArchiveError) -> ArchiveAnswer {
        switch self {
        case .upload(let folder, let upload):
            return .uploaded(try upload.run(in: folder, on: store))
        case .putManifest(let folder, let name, let manifest):
            try store.putAndVerify(folder + "/" + name.file, manifest.encoded)
            return .stored
        case .collect(let folder, let manifest, let kept, let candidates):
            let kept = Set(kept.map(\.name))
            return try Self.remove(candidates, in: folder, from: store) { name in
                if Mutant.newerObjectsCollected.isOn {
                    return name != manifest && !kept.contains(name)
                }
                return name < manifest && !kept.contains(name)
            }
        case .list(let folder): return .names(try store.list(folder))
        case .removeTopic(let folder):
            guard try !store.list(folder).contains(ArchiveManifest.keepMarker) else {
                return .removed(count: 0)
            }
            return try Self.remove(nil, in: folder, from: store) { _ in true }
        case .readIndex(let folder, let range):
            return .index(try store.index(of: range, in: folder))
        case .readPage(let folder, let name, let page):
            return .chunks(try store.chunks(of: page, in: name, folder))
        }
    }

    private static func remove(
        _ candidates: [ArchiveName]?,
        in folder: String,
        from store: any ArchiveStore,
        where isGarbage: (ArchiveName) -> Bool
    ) throws(ArchiveError) -> ArchiveAnswer {
        var names = candidates ?? []
        if candidates == nil { names = try store.list(folder).compactMap { ArchiveName(file: $0) } }
        let garbage = Set(names.filter(isGarbage)).sorted()
        // Manifests go first, so that none is left without its objects.
        let ordered =
            garbage.filter { $0.kind == .manifest } + garbage.filter { $0.kind != .manifest }
        if !ordered.isEmpty { try store.remove(ordered.map { folder + "/" + $0.file }) }
        if candidates == nil {
            try store.removeUnfinished(in: folder) { ArchiveName(file: $0).map(isGarbage) ?? false }
        }
        return .removed(count: ordered.count)
    }
}

/// The result of a successful ``ArchiveJob``.
public enum ArchiveAnswer: Sendable {
    /// The messages of this range are durable.
    case uploaded(ArchivedRange)
    /// The manifest is durable.
    case stored
    /// This number of objects was deleted.
    case removed(count: Int)
    /// The names in a folder.
    case names([String])
    /// The index of an object.
    case index(ArchiveIndex)
    /// The chunks of a page.
    case chunks([Chunk])
}
