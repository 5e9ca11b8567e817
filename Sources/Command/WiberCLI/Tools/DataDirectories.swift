import ArgumentParser
import CWiber
import Foundation
import Glibc
import WiberBase
import WiberLog
import WiberManagementAPI
import WiberNIO
import WiberServer
import WiberTerminal

/// Finds and locks the directories for the `wiber data` commands.
enum DataDirectories {
    /// The directory itself if it is a node's, and otherwise the node directories inside it.
    ///
    /// A directory of another format is refused here, so that no command takes it for damaged.
    static func find(_ directory: String, _ output: OutputFormat) throws -> [String] {
        let manager = FileManager.default
        let names = (try? manager.contentsOfDirectory(atPath: directory)) ?? []
        let inner = names.sorted().map { directory + "/" + $0 }
        let nodes = isNode(directory) ? [directory] : inner.filter(isNode)
        guard !nodes.isEmpty else {
            throw output.failure(
                .badArguments,
                "\(directory) is not a data directory. Pass a path such as wiber-data/n1."
            )
        }
        do {
            for node in nodes { try DataDirectory.requireKnownFormat(at: node) }
        } catch {
            throw output.failure(.badState, "\(error)")
        }
        return nodes
    }

    /// The directory of the one node that `directory` names.
    static func findOne(_ directory: String, _ output: OutputFormat) throws -> String {
        let paths = try find(directory, output)
        guard paths.count == 1 else {
            throw output.failure(
                .badArguments,
                "\(directory) has the data of several nodes. Choose one, such as \(paths[0])."
            )
        }
        return paths[0]
    }

    /// A damaged directory, or one whose recovery was interrupted, may lack its superblock.
    private static func isNode(_ path: String) -> Bool {
        func has(_ name: String) -> Bool {
            FileManager.default.fileExists(atPath: path + "/" + name)
        }
        return has("super") || has("meta") && has("topics")
            || DirectoryRecovery(path: path).isUnfinished
    }

    /// Reports that a node has locked the directory.
    static func inUse(_ path: String, _ output: OutputFormat) -> any Error {
        let process = DataDirectory.processID(in: path).map { " (process \($0))" } ?? ""
        return output.failure(
            .badState,
            "\(path) is in use by a running node\(process). Stop it first."
        )
    }

    /// Runs `body` while holding the directory's lock, so that no node can start on it.
    static func use<Report>(
        _ path: String,
        _ output: OutputFormat,
        _ body: (any Disk) throws -> Report
    ) throws -> Report {
        let lock = open(path + "/lock", O_RDONLY | O_CLOEXEC)
        defer { if lock >= 0 { close(lock) } }
        if lock >= 0, wiber_lock(lock) != 0 { throw inUse(path, output) }
        do {
            try DirectoryRecovery(path: path).requireFinished()
            return try body(PosixDisk(root: path))
        } catch {
            throw output.failure(.file, "\(error)")
        }
    }
}

/// A finding, as `--json` prints it.
struct DamageOutput: Document {
    private let path, what, remedy: String
    /// -1 if the damage has no position.
    private let offset: Int

    init(_ found: Finding, in directory: String) {
        path = directory + "/" + found.damage.path
        what = found.damage.what
        remedy = found.remedy.rawValue
        offset = found.damage.offset ?? -1
    }
}
