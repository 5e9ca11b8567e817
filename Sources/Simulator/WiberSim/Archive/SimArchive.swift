package import WiberBackup
import WiberBase
import WiberLog

/// The objects of a simulated archive, which never loses data.
///
/// In a seeded run, each job reaches it through an ``ArchiveConnection``, which adds the faults.
///
/// SAFETY: the simulator runs in one thread.
package final class SimArchive: ArchiveStore, @unchecked Sendable {
    /// The objects by path.
    package var objects: [String: [UInt8]] = [:]
    /// The paths of the objects whose multipart upload was interrupted.
    var unfinished: Set<String> = []
    /// Whether every request fails.
    package var isFailing = false

    package init() {}

    package func list(_ folder: String) throws(ArchiveError) -> [String] {
        try check("list \(folder)")
        let prefix = folder.isEmpty ? "" : folder + "/"
        let names = objects.keys.filter { $0.utf8.starts(with: prefix.utf8) }.map { path in
            let rest = path.utf8.dropFirst(prefix.utf8.count)
            let name = rest.firstIndex(of: UInt8(ascii: "/")).map { rest[...$0] } ?? rest
            return String(decoding: name, as: UTF8.self)
        }
        return Set(names).sorted()
    }

    package func put(_ path: String, _ bytes: [UInt8]) throws(ArchiveError) {
        try check("store \(path)")
        objects[path] = bytes
    }

    package func read(_ path: String, _ range: Range<Int>) throws(ArchiveError) -> [UInt8] {
        try check("read \(path)")
        guard let bytes = objects[path] else { throw .missing(object: path) }
        return Array(bytes[range.clamped(to: bytes.indices)])
    }

    package func remove(_ paths: [String]) throws(ArchiveError) {
        try check("delete objects")
        for path in paths { objects[path] = nil }
    }

    package func removeUnfinished(
        in folder: String,
        where isAbandoned: (String) -> Bool
    ) throws(ArchiveError) {
        try check("list \(folder)")
        unfinished = unfinished.filter { path in
            !path.starts(with: folder + "/")
                || !isAbandoned(String(path.dropFirst(folder.count + 1)))
        }
    }

    /// Returns the chunks with messages in an object, or none if it is missing or corrupt.
    func chunks(of range: ArchivedRange, in folder: String) -> [Chunk] {
        let pages = (try? index(of: range, in: folder))?.pages.filter { !$0.isSummary } ?? []
        return pages.flatMap { (try? chunks(of: $0, in: range.name, folder)) ?? [] }
    }

    private func check(_ what: String) throws(ArchiveError) {
        if isFailing { throw .failed(what: what, reason: "a simulated fault.") }
    }
}
