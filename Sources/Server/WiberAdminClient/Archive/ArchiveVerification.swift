import WiberBackup
import WiberBase

/// The result of reading all objects of a topic in an archive.
package struct ArchiveVerification {
    /// The number of manifests after which a missing object counts as lost.
    private static let manifestsMax = 16

    /// The topic as of the manifest that was verified; `nil` if it was deleted meanwhile.
    package private(set) var topic: ArchivedTopic?
    /// One text for each object that is missing, damaged or unreadable.
    package private(set) var problems: [String] = []

    /// Reads every object, and follows a running cluster that replaces some meanwhile.
    ///
    /// - Throws: ``ArchiveError`` if the store fails, which says nothing about its objects.
    package init(
        _ listed: ArchivedTopic,
        in access: StoreAccess,
        observer: BackupObserver
    ) async throws {
        var current = listed
        var results: [ArchiveName: Result<Void, ArchiveError>] = [:]
        for manifestsLeft in (0..<Self.manifestsMax).reversed() {
            let objects = current.objects
            var progress = BackupProgress(topic: current.name.description)
            progress.messages.all = objects.reduce(0) { $0 + UInt64($1.messages) }
            progress.bytes.all = objects.reduce(0) { $0 + UInt64($1.bodyBytes) }
            var failures: [ArchiveError] = []
            for object in objects {
                if results[object.name] == nil {
                    results[object.name] = try await Self.check(
                        object,
                        in: current.folder(of: object),
                        access
                    )
                }
                if case .failure(let error)? = results[object.name] { failures.append(error) }
                progress.add(BackupTotals(object))
                observer(progress)
            }
            (topic, problems) = (current, [])
            for text in failures.map(\.description) where problems.last != text {
                problems.append(text)
            }
            guard !failures.isEmpty, manifestsLeft > 0 else { return }
            guard let newest = try await current.reloaded(access) else {
                (topic, problems) = (nil, [])
                return
            }
            guard newest.manifestName > current.manifestName,
                !Set(newest.objects.map(\.name)).isSuperset(of: objects.map(\.name))
            else { return }
            current = newest
        }
    }

    private static func check(
        _ object: ArchivedRange,
        in folder: String,
        _ access: StoreAccess
    ) async throws -> Result<Void, ArchiveError> {
        var totals = BackupTotals()
        do {
            try await access.forEachChunk(
                of: object,
                in: folder,
                pages: { _ in true },
                visit: { totals.add($0, within: object.sequences) }
            )
        } catch let error as ArchiveError {
            if case .failed = error { throw error }
            return .failure(error)
        }
        guard totals != BackupTotals(object) else { return .success(()) }
        return .failure(
            .damaged(
                object: folder + "/" + object.name.file,
                reason: "it has \(totals.messages) messages, and should have \(object.messages)"
            )
        )
    }
}
