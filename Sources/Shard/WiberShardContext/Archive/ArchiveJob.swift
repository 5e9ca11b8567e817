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
    /// Keeps the lenders from deleting objects that the topic takes over.
    case hold(folder: String, [ArchivedRange], TopicConfiguration.BorrowedArchive)
    /// Lets lenders delete their objects, of which the topic's stored manifest names none.
    case release(folder: String, lenders: [String])
    /// Lists a cluster's folder.
    case list(folder: String)
    /// Deletes the objects of a deleted topic, unless a marker or a hold keeps them.
    case removeTopic(folder: String)
    /// Reads the index of an object.
    case readIndex(folder: String, ArchivedRange)
    /// Reads one page of an object.
    case readPage(folder: String, ArchiveName, ArchiveIndex.Page)

    /// Whether a reader waits for the job, which must therefore not queue behind the other kinds.
    public var isRead: Bool {
        switch self {
        case .readIndex, .readPage: true
        case .upload, .putManifest, .collect, .hold, .release, .list, .removeTopic: false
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
        case .hold(let folder, let ranges, let borrowed):
            try ArchiveHold.take(ranges, of: borrowed, by: folder, on: store)
            return .stored
        case .release(let folder, let lenders):
            try ArchiveHold.release(lenders, by: folder, on: store)
            return .removed(count: 0)
        case .list(let folder): return .names(try store.list(folder))
        case .removeTopic(let folder):
            guard try !store.list(folder).contains(ArchiveManifest.keepMarker),
                try ArchiveHold.all(in: folder, on: store).isEmpty
            else { return .removed(count: 0) }
            // A manifest that cannot be read leaves its holds for the operator.
            let manifest = (try? store.newestManifest(in: folder))?.manifest
            let lenders = manifest?.configuration.borrowed.folders ?? []
            try ArchiveHold.release(lenders, by: folder, on: store)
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
        var garbage = Set(names.filter { $0.lender == 0 && isGarbage($0) }).sorted()
        let holds =
            garbage.contains { $0.kind == .messages }
            ? try ArchiveHold.all(in: folder, on: store) : []
        let hold = holds.first { garbage.contains(where: $0.covers) }
        garbage.removeAll { name in holds.contains { $0.covers(name) } }
        // Manifests go first, so that none is left without its objects.
        let ordered =
            garbage.filter { $0.kind == .manifest } + garbage.filter { $0.kind != .manifest }
        if !ordered.isEmpty { try store.remove(ordered.map { folder + "/" + $0.file }) }
        if candidates == nil {
            try store.removeUnfinished(in: folder) { ArchiveName(file: $0).map(isGarbage) ?? false }
        }
        guard let hold else { return .removed(count: ordered.count) }
        throw .failed(
            what: "delete old objects in \(folder)",
            reason: "A restored topic still reads them. Delete that topic, or if it is gone, delete"
                + " the object \(hold.path(in: folder))."
        )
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
