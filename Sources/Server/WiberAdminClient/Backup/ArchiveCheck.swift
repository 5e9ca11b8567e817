import Foundation
package import WiberBackup
package import WiberBase
import WiberTopic

/// Reads every object of an archive directory and reports the damaged ones.
package struct ArchiveCheck {
    /// The result for one topic.
    package struct Topic {
        /// The topic's folder, relative to the archive directory.
        package let folder: String
        /// The topic's name as `account/name`, taken from the folder name.
        package let name: String
        /// The number of objects that reads use.
        package var objects = 0
        /// The number of objects that later objects have replaced.
        package var superseded = 0
        /// The number of readable messages, and the total size of their bodies.
        package var totals = BackupTotals()
        /// The sequence of the first readable message.
        package var first: Sequence?
        /// The sequence of the last readable message.
        package var last: Sequence?
        /// One error message for each damaged or unreadable object.
        package var damage: [String] = []
    }

    private let root: URL

    /// Creates a check of the archive in `directory`.
    package init(_ directory: String) {
        root = URL(filePath: directory, directoryHint: .isDirectory)
    }

    /// Checks each topic and passes its result to `body`.
    ///
    /// The directory may contain the topics of several clusters.
    ///
    /// - Throws: ``ClientError/file(path:reason:)`` if a directory cannot be read.
    package func run(_ body: (Topic) -> Void) throws {
        for cluster in try names(in: root) {
            let folder = root.appending(path: cluster)
            guard cluster.utf8.count == 32, isFolder(folder) else { continue }
            for topic in try names(in: folder) {
                guard let (group, name) = Self.parts(of: topic),
                    isFolder(folder.appending(path: topic))
                else { continue }
                body(try check(cluster + "/" + topic, group, name))
            }
        }
    }

    private static func parts(of folder: String) -> (GroupID, String)? {
        guard let dash = folder.firstIndex(of: "-"), let number = UInt64(folder[..<dash]) else {
            return nil
        }
        let names = folder[folder.index(after: dash)...].split(separator: "@", maxSplits: 1)
        return (GroupID(number), names.reversed().joined(separator: "/"))
    }

    private func names(in folder: URL) throws -> [String] {
        guard isFolder(folder) else {
            let reason =
                "The directory does not exist. Specify the `archive.directory` of the"
                + " configuration."
            throw ClientError.file(path: folder.path, reason: reason)
        }
        do {
            return try FileManager.default.contentsOfDirectory(atPath: folder.path).sorted()
        } catch {
            throw ClientError.file(path: folder.path, reason: error.localizedDescription)
        }
    }

    private func isFolder(_ url: URL) -> Bool {
        (try? url.resourceValues(forKeys: [.isDirectoryKey]))?.isDirectory ?? false
    }

    private func check(_ folder: String, _ group: GroupID, _ name: String) throws -> Topic {
        var topic = Topic(folder: folder, name: name)
        let url = root.appending(path: folder)
        let objects = try names(in: url).compactMap { ArchiveName(file: $0) }
        let parts = ArchivePart.all(among: objects, before: Sequence(.max))
        topic.objects = parts.count
        topic.superseded = objects.count - parts.count
        for part in parts {
            do {
                try add(part, at: url.appending(path: part.name.file), group, to: &topic)
            } catch is BackupError {
                let text = "is damaged. Restore it from a copy of the archive."
                topic.damage.append("\(folder)/\(part.name.file) \(text)")
            } catch {
                let text = "cannot be read: \(error.localizedDescription)"
                topic.damage.append("\(folder)/\(part.name.file) \(text)")
            }
        }
        return topic
    }

    private func add(
        _ part: ArchivePart,
        at url: URL,
        _ group: GroupID,
        to topic: inout Topic
    ) throws {
        let file = try FileHandle(forReadingFrom: url)
        defer { try? file.close() }  // The file is read-only, so a failed close loses no data.
        let data = try file.read(upToCount: ArchiveObject.lengthMax + 1) ?? Data()
        guard data.count <= ArchiveObject.lengthMax else { throw BackupError.tooMuch }
        let object = try ArchiveObject([UInt8](data), part.name, group)
        for message in object.messages
        where message.sequence >= part.from && message.sequence <= part.through {
            topic.totals.messages += 1
            topic.totals.bytes += UInt64(message.body.count)
            topic.first = topic.first ?? message.sequence
            topic.last = message.sequence
        }
    }
}
