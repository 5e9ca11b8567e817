import Foundation

/// The files in one node's data directory, for the storage demo to show and to corrupt.
struct NodeFiles {
    /// Where some bytes were found.
    struct Location {
        /// The file, relative to the cluster's directory.
        let path: String
        let offset: Int
    }

    let clusterDirectory: String
    let node: String

    /// The path and size of each regular file, sorted by path.
    func list() throws -> [(path: String, size: UInt64)] {
        let manager = FileManager.default
        let names = try manager.subpathsOfDirectory(atPath: url(node).path).sorted()
        return try names.compactMap { name in
            let path = "\(node)/\(name)"
            let attributes = try manager.attributesOfItem(atPath: url(path).path)
            guard attributes[.type] as? FileAttributeType == .typeRegular else { return nil }
            return (path, attributes[.size] as? UInt64 ?? 0)
        }
    }

    /// Searches the write-ahead log for a text, starting with the newest file.
    func findInLog(_ text: String) throws -> Location? {
        for file in try list().reversed() where file.path.hasSuffix(".wal") {
            guard let range = try Data(contentsOf: url(file.path)).range(of: Data(text.utf8)) else {
                continue
            }
            return Location(path: file.path, offset: range.lowerBound)
        }
        return nil
    }

    func overwrite(_ location: Location, with text: String) throws {
        let file = try FileHandle(forWritingTo: url(location.path))
        try file.seek(toOffset: UInt64(location.offset))
        try file.write(contentsOf: Data(text.utf8))
        try file.close()
    }

    /// The lines of the node's `console.log` that contain one of `texts`.
    func logLines(containing texts: [String]) throws -> [String] {
        let log = try String(contentsOf: url("\(node)/logs/console.log"), encoding: .utf8)
        return log.split(separator: "\n").map { String($0) }.filter { line in
            texts.contains { line.contains($0) }
        }
    }

    private func url(_ path: String) -> URL { URL(filePath: "\(clusterDirectory)/\(path)") }
}
