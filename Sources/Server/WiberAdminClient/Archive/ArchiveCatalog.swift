import WiberBackup
import WiberBase

/// The part of an archive that a command reads.
package struct ArchiveScope: Sendable {
    package let access: StoreAccess
    /// The start of the ID of the only cluster; `nil` for all.
    package var cluster: String?
    /// The name of the only folder in that cluster; `nil` for all.
    var topicFolder: String?
    /// The name of the only topic, with or without its account; `nil` for all.
    package var topic: String?

    package init(_ access: StoreAccess) { self.access = access }

    static func isClusterID(_ text: String) -> Bool {
        text.utf8.count == 32 && text.allSatisfy(\.isHexDigit)
    }

    /// Returns the IDs of the clusters in a listing of an archive's root.
    static func clusters(among names: [String]) -> [String] {
        names.filter { $0.hasSuffix("/") }.map { String($0.dropLast()) }.filter(isClusterID)
            .sorted()
    }

    /// Returns whether a folder's name fits, which has only an abbreviation of its topic's name.
    fileprivate func mayInclude(_ folder: String) -> Bool {
        guard topicFolder == nil || topicFolder == folder else { return false }
        guard let topic else { return true }
        // A saved topic keeps the folder of its former name, and has its group at the end of the new one.
        if topic.contains("SAVED_"), let group = ArchiveName.group(ofFolder: folder),
            topic.hasSuffix("_\(group)")
        {
            return true
        }
        let wanted = TopicConfiguration.pathComponent(for: TopicName(qualified: topic).name)
        return label(of: folder).prefix { $0 != "@" }.prefix(100) == wanted.prefix(100)
    }
}

/// The topics in an archive, ordered by cluster and then by creation.
package struct ArchiveCatalog: Sendable {
    /// A topic's folder whose manifest cannot be read.
    package struct Unreadable: Sendable, CustomStringConvertible {
        package let folder: String
        package let reason: String

        var cluster: String { String(folder.prefix { $0 != "/" }) }

        package var description: String { "Cannot read the topic in \(folder). \(reason)" }
    }

    package let access: StoreAccess
    package private(set) var topics: [ArchivedTopic] = []
    package private(set) var unreadable: [Unreadable] = []

    /// Reads the manifests; a folder without one has no topic that could be restored.
    ///
    /// - Throws: ``ArchiveError`` if the archive cannot be listed.
    package init(_ scope: ArchiveScope) async throws {
        access = scope.access
        let names = try await access.run { try $0.list("") }
        for cluster in ArchiveScope.clusters(among: names)
        where cluster.hasPrefix(scope.cluster ?? "") {
            let folders = try await access.run { try $0.list(cluster) }
                .filter { $0.hasSuffix("/") }.map { String($0.dropLast()) }.filter(scope.mayInclude)
                .compactMap { name in ArchiveName.group(ofFolder: name).map { ($0, name) } }
            try await read(folders.sorted { $0.0 > $1.0 }.map { cluster + "/" + $0.1 })
        }
    }

    /// Reads the folders of one cluster, which are given from the newest to the oldest.
    private mutating func read(_ folders: [String]) async throws {
        var found: [ArchivedTopic] = []
        var failures: [Unreadable] = []
        var names: Set<TopicName> = []
        try await access.forEach(
            of: folders,
            { store, folder in
                (folder, Result { try ArchivedTopic(in: folder, on: store) })
            },
            visit: { folder, result in
                switch result {
                case .failure(let error):
                    failures.append(Unreadable(folder: folder, reason: "\(error)"))
                case .success(nil): break
                case .success(var topic?):
                    topic.isReplaced =
                        !names.insert(topic.name).inserted
                        || failures.contains { label(of: $0.folder) == label(of: folder) }
                    // Otherwise the topic has stopped using the archive.
                    if topic.manifest.configuration.isTiered || !topic.manifest.ranges.isEmpty {
                        found.append(topic)
                    }
                }
            }
        )
        topics += found.reversed()
        unreadable += failures.reversed()
    }
}

/// Returns the part of a topic's folder that follows its group: `name` or `name@account`.
private func label(of folder: String) -> Substring {
    folder.drop { $0 != "-" }.dropFirst()
}
