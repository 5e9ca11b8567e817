import Foundation
package import WiberBackup
package import WiberBase

/// A topic in an archive, as the newest manifest in its folder describes it.
package struct ArchivedTopic: Sendable {
    /// How many of a topic's objects are encrypted, including its manifest.
    package enum Encryption: String, Sendable {
        case yes, partly, no
    }

    /// The path of the topic's folder, from the archive's root.
    package let folder: String
    let manifestName: ArchiveName
    package let manifest: ArchiveManifest
    /// Whether the cluster has since created another topic with this name.
    package internal(set) var isReplaced = false
    /// The restored topics that read objects of this folder, as the cluster's ID and the group.
    package let borrowers: [String]

    /// Reads the newest manifest in a folder, or returns `nil` if it has none.
    init?(in folder: String, on store: any ArchiveStore) throws(ArchiveError) {
        var found: (name: ArchiveName, manifest: ArchiveManifest)?
        for attemptsLeft in (0..<3).reversed() {
            do {
                found = try store.newestManifest(in: folder)
                break
            } catch {
                // A running cluster may have replaced the manifest since the listing.
                guard case .missing = error, attemptsLeft > 0 else { throw error }
            }
        }
        guard let found else { return nil }
        borrowers = Set(try ArchiveHold.all(in: folder, on: store).map(\.borrower)).sorted()
        (self.folder, manifestName, manifest) = (folder, found.name, found.manifest)
    }

    /// The ID of the cluster that has written the topic.
    package var cluster: String { String(folder.prefix { $0 != "/" }) }

    package var name: TopicName { manifest.configuration.qualifiedName }

    /// Returns the folder that has an object, which is another topic's after a restore in place.
    func folder(of object: ArchivedRange) -> String {
        manifest.configuration.borrowed.folder(of: object.name, besides: folder)
    }

    /// The ranges that have an object.
    package var objects: [ArchivedRange] { manifest.ranges.filter { $0.messages > 0 } }

    /// The sequences that a restore gets.
    package var sequences: Range<Sequence> {
        let first = manifest.firstSequence
        return first..<max(first, manifest.ranges.last?.sequences.upperBound ?? first)
    }

    /// The sequences that the topic had used, and whose messages were not archived yet.
    package var unarchived: Range<Sequence> { sequences.upperBound..<manifest.nextSequence }

    /// The totals without reading an object; the oldest one's expired share is an estimate.
    package var estimate: BackupTotals {
        objects.reduce(into: BackupTotals()) { totals, object in
            let kept = object.sequences.clamped(to: sequences).sequenceCount
            let messages = min(UInt64(object.messages), kept)
            totals.messages += messages
            totals.bytes += UInt64(object.bodyBytes) * messages / UInt64(object.messages)
        }
    }

    /// The time since the manifest was written.
    package var ageSeconds: UInt64 {
        let now = UInt64(max(0, Date().timeIntervalSince1970))
        return now - min(now, manifest.takenAt.rawValue / 1_000_000_000)
    }

    package var encryption: Encryption {
        let keys = objects.map(\.name.key) + [manifestName.key]
        return !keys.contains(.plain) ? .yes : keys.allSatisfy { $0 == .plain } ? .no : .partly
    }

    /// Reads the folder again, and returns `nil` if it has no manifest any more.
    func reloaded(_ access: StoreAccess) async throws -> ArchivedTopic? {
        var topic = try await access.run { [folder] in try ArchivedTopic(in: folder, on: $0) }
        topic?.isReplaced = isReplaced
        return topic
    }
}

extension Range<Sequence> {
    /// The number of sequences in the range.
    package var sequenceCount: UInt64 { upperBound.rawValue - lowerBound.rawValue }
}

extension BackupTotals {
    /// The totals that the manifest gives for an object.
    init(_ object: ArchivedRange) {
        self.init(messages: UInt64(object.messages), bytes: UInt64(object.bodyBytes))
    }

    /// Counts a chunk's messages within `sequences`.
    mutating func add(_ chunk: Chunk, within sequences: Range<Sequence>) {
        chunk.forEachMessage(from: sequences.lowerBound) { message in
            guard message.sequence < sequences.upperBound else { return false }
            messages += 1
            bytes += UInt64(message.length)
            return true
        }
    }
}
