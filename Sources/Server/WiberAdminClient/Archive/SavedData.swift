import Foundation
import WiberBackup
import WiberBase
package import WiberNodeClient

/// The contents of a location that a user has named: a backup, an archive, or neither.
package enum SavedData {
    /// A backup, which may be incomplete.
    case backup(BackupSource)
    /// An archive, or the folder of one of its clusters or topics.
    case archive(ArchiveScope)
    /// A directory or a prefix without the files of either.
    case nothing

    /// Returns whether a location is in an S3 bucket.
    package static func isBucket(_ location: String) -> Bool { location.hasPrefix("s3://") }

    /// Looks at the names in a location.
    ///
    /// - Throws: The errors of `open` and of the store.
    package static func find(
        at location: String,
        open: (String) throws -> StoreAccess
    ) async throws -> SavedData {
        let files = FileManager.default
        guard
            isBucket(location)
                || location != "-" && files.fileExists(atPath: location + "/.")
                    && !files.fileExists(atPath: location + "/" + BackupFile.contents)
        else { return .backup(BackupSource(location)) }
        let access = try open(location)
        let names = try await access.run { try $0.list("") }
        if names.contains(where: BackupObjects.isPart) {
            return .backup(BackupSource(BackupObjects(access, names: names)))
        }
        if !ArchiveScope.clusters(among: names).isEmpty { return .archive(ArchiveScope(access)) }
        if !isBucket(location), names.contains(where: { $0.contains(".wbk") }) {
            return .backup(BackupSource(location))
        }
        return try scope(insideArchive: location, open).map { .archive($0) } ?? .nothing
    }

    /// Opens the archive above a location that ends in the folder of a cluster or of a topic.
    private static func scope(
        insideArchive location: String,
        _ open: (String) throws -> StoreAccess
    ) throws -> ArchiveScope? {
        let scheme = isBucket(location) ? "s3://" : "/"
        let path = isBucket(location) ? location : URL(filePath: location).standardizedFileURL.path
        var parts = path.dropFirst(scheme.count).split(separator: "/").map { String($0) }
        let topic = parts.last.flatMap(ArchiveName.group) == nil ? nil : parts.popLast()
        guard let cluster = parts.popLast(), ArchiveScope.isClusterID(cluster), !parts.isEmpty
        else { return nil }
        var scope = ArchiveScope(try open(scheme + parts.joined(separator: "/")))
        (scope.cluster, scope.topicFolder) = (cluster, topic)
        return scope
    }
}

extension ClientError {
    /// The refusal of data that anybody with access to the store could have written.
    package static func notEncrypted(_ what: String) -> ClientError {
        .failed(
            .badState,
            "\(what) is not fully encrypted, so the key cannot prove that it is authentic. To use"
                + " it anyway, add --allow-unencrypted."
        )
    }
}
