import WiberBackup
import WiberBase

/// The rules for paths that all stores share.
enum ArchivePath {
    /// Splits a path, which may come from a manifest and therefore must not leave the archive.
    static func parts(of path: String) throws(ArchiveError) -> [String] {
        let parts = path.utf8.split(separator: UInt8(ascii: "/")).map { String(Substring($0)) }
        guard !parts.contains(".."), !parts.contains("."), !path.utf8.contains(0) else {
            throw .failed(what: "use the path \(path)", reason: "it has `.`, `..` or a zero byte.")
        }
        return parts
    }

    /// Splits a deletion into steps, so that no manifest outlives the objects that it names.
    static func deletionSteps(_ paths: [String]) -> [[String]] {
        func isManifest(_ path: String) -> Bool {
            ArchiveName(file: String(path.split(separator: "/").last ?? ""))?.kind == .manifest
        }
        return [paths.filter(isManifest), paths.filter { !isManifest($0) }]
    }
}
