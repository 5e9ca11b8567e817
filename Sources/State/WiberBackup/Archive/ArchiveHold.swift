public import WiberBase

/// A marker in a topic's folder that keeps its owner from deleting objects that another topic reads.
///
/// It is the object `holds/<term>-<attempt>-<cluster>-<group>`. The first two numbers name the
/// newest object that is held, and the others name the borrower
/// (docs/design/backups.md#borrowed-objects).
public struct ArchiveHold: Equatable, Sendable {
    private static let subfolder = "/holds"

    /// The newest object that must stay.
    public let newest: ArchiveName
    /// The ID of the borrower's cluster, a hyphen, and its group.
    public let borrower: String

    /// Creates the hold of the topic whose own folder is `folder`.
    public init(through newest: ArchiveName, by folder: String) {
        let parts = folder.split { $0 == "/" || $0 == "-" }
        (self.newest, borrower) = (newest, parts.prefix(2).joined(separator: "-"))
    }

    fileprivate init?(file: String) {
        let parts = file.split { $0 == "-" }
        guard parts.count == 4, let term = UInt64(parts[0]), let attempt = UInt64(parts[1]) else {
            return nil
        }
        newest = ArchiveName(.messages, term: Term(term), attempt: attempt, key: .plain)
        borrower = parts.suffix(2).joined(separator: "-")
    }

    /// Whether the hold keeps an object.
    public func covers(_ name: ArchiveName) -> Bool { name.kind == .messages && !(newest < name) }

    /// Returns the marker's path in the lender's folder.
    public func path(in folder: String) -> String {
        "\(folder)\(Self.subfolder)/\(newest.term.rawValue)-\(newest.attempt)-\(borrower)"
    }

    /// Returns the holds on a topic's folder.
    public static func all(
        in folder: String,
        on store: any ArchiveStore
    ) throws(ArchiveError) -> [ArchiveHold] {
        try store.list(folder + subfolder).compactMap(ArchiveHold.init(file:))
    }

    /// Holds the objects of `ranges` for the topic with the folder `own`, and checks them.
    ///
    /// An owner deletes only objects that its stored manifest lacks, and looks for holds first. An
    /// object that the newest manifest names after the hold was stored is therefore safe.
    ///
    /// - Throws: ``ArchiveError`` if the store lacks the objects, or their keys.
    public static func take(
        _ ranges: [ArchivedRange],
        of borrowed: TopicConfiguration.BorrowedArchive,
        by own: String,
        on store: any ArchiveStore
    ) throws(ArchiveError) {
        let objects = ranges.filter { $0.messages > 0 }
        var keys: Set<ArchiveKeyID> = []
        for object in objects where keys.insert(object.name.key).inserted {
            _ = try store.index(of: object, in: borrowed.folder(of: object.name, besides: own))
        }
        for (index, folder) in borrowed.folders.enumerated() {
            guard let newest = objects.map(\.name).filter({ $0.lender == index + 1 }).max() else {
                continue
            }
            let path = ArchiveHold(through: newest, by: own).path(in: folder)
            try store.putAndVerify(path, Array("\(own)\n".utf8))
        }
        let folder = borrowed.folders.last ?? own
        var named: Set<ArchiveName> = []
        for var name in try store.newestManifest(in: folder)?.manifest.ranges.map(\.name) ?? [] {
            if name.lender == 0 { name.lender = borrowed.folders.count }
            named.insert(name)
        }
        guard let lost = objects.first(where: { !named.contains($0.name) }) else { return }
        throw .missing(object: folder + "/" + lost.name.file)
    }

    /// Removes the holds on `folders` of the topic with the folder `own`.
    public static func release(
        _ folders: [String],
        by own: String,
        on store: any ArchiveStore
    ) throws(ArchiveError) {
        for folder in folders {
            let holds = try all(in: folder, on: store).filter {
                $0 == ArchiveHold(through: $0.newest, by: own)
            }
            if !holds.isEmpty { try store.remove(holds.map { $0.path(in: folder) }) }
        }
    }
}
