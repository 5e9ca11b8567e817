import WiberBackup
import WiberBase
import WiberNodeClient

/// Reads a topic's messages from an archive, in which a running cluster may replace objects.
struct ArchiveReader {
    private let access: StoreAccess
    private let requiresEncryption: Bool
    /// The newest manifest that was needed so far.
    private var topic: ArchivedTopic
    /// Its ranges from the last read on.
    private var ranges: ArraySlice<ArchivedRange>

    init(_ topic: ArchivedTopic, in access: StoreAccess, requiresEncryption: Bool) throws {
        (self.access, self.requiresEncryption) = (access, requiresEncryption)
        (self.topic, ranges) = (topic, topic.manifest.ranges[...])
        try checkEncryption()
    }

    /// The error for messages that the first manifest had, and a later one lacks.
    var changed: ClientError {
        .failed(
            .badState,
            "Cannot restore topic \(topic.name), because its cluster has deleted messages from the"
                + " archive meanwhile. Stop that cluster, or use `wiber backup` on it. Then delete"
                + " the incomplete topic with `wiber topic rm`, and restore it again."
        )
    }

    private func checkEncryption() throws {
        guard requiresEncryption, topic.encryption != .yes else { return }
        throw ClientError.notEncrypted("Topic \(topic.name) in the archive")
    }

    /// Visits the chunks for a range in order, each with the sequences that count in it.
    ///
    /// A range must not start before the last object that was read.
    mutating func read(
        _ sequences: Range<Sequence>,
        _ visit: (Chunk, Range<Sequence>) async throws -> Void
    ) async throws {
        var next = sequences.lowerBound
        while next < sequences.upperBound {
            ranges = ranges.drop { $0.sequences.upperBound <= next }
            guard let range = ranges.first else { return }
            let part = range.sequences.clamped(to: next..<sequences.upperBound)
            do {
                if range.messages > 0, !part.isEmpty {
                    next = part.lowerBound
                    try await read(part, of: range) { chunk in
                        try await visit(chunk, next..<part.upperBound)
                        next = max(next, min(chunk.header.nextSequence, part.upperBound))
                    }
                }
                next = part.upperBound
            } catch ArchiveError.missing(let object) {
                guard let newest = try await topic.reloaded(access) else { throw changed }
                guard !newest.manifest.ranges.contains(range) else {
                    throw ArchiveError.missing(object: object)
                }
                (topic, ranges) = (newest, newest.manifest.ranges[...])
                try checkEncryption()
            }
        }
    }

    private func read(
        _ part: Range<Sequence>,
        of object: ArchivedRange,
        visit: (Chunk) async throws -> Void
    ) async throws {
        var start = Sequence.zero
        try await access.forEachChunk(
            of: object,
            in: topic.folder(of: object),
            pages: { page in
                defer { start = page.end }
                return !page.isSummary && page.end > part.lowerBound && start < part.upperBound
            },
            visit: visit
        )
    }
}
