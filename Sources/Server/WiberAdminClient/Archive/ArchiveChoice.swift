import WiberBackup
import WiberBase
import WiberNodeClient

/// The topics that a restore takes from an archive, which all come from one cluster.
package struct ArchiveChoice {
    /// The cluster that a restore writes to.
    struct Target {
        let cluster: String
        /// Its topics, except for those that are lost or being restored.
        let topics: Set<TopicName>
        /// Whether the cluster and the user allow a restore in place.
        var mayBorrow = false
    }

    /// The contents of a marker that a restore has written, and may therefore remove.
    private static let markerText = Array("wiber restore\n".utf8)

    let access: StoreAccess
    /// The ID of the cluster that has written the topics.
    package let cluster: String
    package let topics: [ArchivedTopic]
    let unreadable: [ArchiveCatalog.Unreadable]
    /// Whether the target has written the topics, and deletes the folders of those that are gone.
    private let isOwn: Bool

    /// Chooses the only cluster that has selected topics.
    ///
    /// The target does not count as another one if it still has all of its topics in the archive.
    ///
    /// - Throws: ``ClientError`` if no cluster or several have such topics.
    init(_ catalog: ArchiveCatalog, _ selection: BackupSelection, into target: Target) throws {
        let selected = catalog.topics.filter { !$0.isReplaced && selection.includes($0.name) }
        var clusters = Set(selected.map(\.cluster) + catalog.unreadable.map(\.cluster))
        if clusters.count > 1,
            selected.allSatisfy({ $0.cluster != target.cluster || target.topics.contains($0.name) }
            ),
            !catalog.unreadable.contains(where: { $0.cluster == target.cluster })
        {
            clusters.remove(target.cluster)
        }
        guard let cluster = clusters.first else {
            throw ClientError.file(
                path: catalog.access.location,
                reason: "The archive does not contain \(selection). List it with `wiber archive`."
            )
        }
        guard clusters.count == 1 else {
            throw ClientError.file(
                path: catalog.access.location,
                reason: "The archive has topics of the clusters"
                    + " \(clusters.sorted().joined(separator: ", ")). List them with `wiber"
                    + " archive`, and choose one with --cluster."
            )
        }
        (access, self.cluster, isOwn) = (catalog.access, cluster, cluster == target.cluster)
        topics = selected.filter { $0.cluster == cluster }
        unreadable = catalog.unreadable.filter { $0.cluster == cluster }
        var selection = selection
        for topic in topics { _ = try selection.admit(topic.name) }
    }

    /// Keeps the target from deleting a folder, and returns whether it had no marker before.
    func keep(_ topic: ArchivedTopic) async throws -> Bool {
        guard isOwn, try await marker(of: topic) == nil else { return false }
        try await access.run { try $0.putAndVerify(Self.markerPath(topic), Self.markerText) }
        return true
    }

    /// Removes the marker of this or an interrupted restore, but not one of the operator.
    func release(_ topic: ArchivedTopic) async throws {
        guard isOwn, try await marker(of: topic) == Self.markerText else { return }
        try await access.run { try $0.remove([Self.markerPath(topic)]) }
    }

    private func marker(of topic: ArchivedTopic) async throws -> [UInt8]? {
        try await access.run { store in
            guard try store.list(topic.folder).contains(ArchiveManifest.keepMarker) else {
                return nil
            }
            return try store.read(Self.markerPath(topic), 0..<Self.markerText.count + 1)
        }
    }

    private static func markerPath(_ topic: ArchivedTopic) -> String {
        topic.folder + "/" + ArchiveManifest.keepMarker
    }
}
