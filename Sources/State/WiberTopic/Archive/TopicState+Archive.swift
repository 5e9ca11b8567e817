public import WiberBase

/// The part of a topic that is in the archive (docs/design/backups.md#the-archive).
extension TopicState {
    /// The ranges of messages that the applied log has recorded as archived.
    public var archive: ArchiveTable { removals.archive }

    /// The first sequence that is neither in the archive nor before the head.
    public var archiveEnd: Sequence { removals.archive.end(from: firstSequence) }

    /// Whether a purge that this leader has performed ended after `sequence`.
    public func hasPurged(_ sequence: Sequence) -> Bool {
        sequence < purgeTarget && purgeTarget <= firstSequence
    }

    /// Replays a committed archive entry at startup, before the rest of the log.
    public mutating func recoverArchive(_ chunk: Chunk) { removals.recovered(chunk) }

    /// Deletes the next objects as a whole while they are due, so that nothing must read them.
    func skipArchived(_ header: inout ChunkHeader, next: Sequence, expiry: Timestamp) {
        while let position = removals.archive.position(of: header.firstSequence) {
            let range = removals.archive[position]
            let (first, end) = (header.firstSequence, range.sequences.upperBound)
            let rest = Usage(
                messages: header.liveMessages - min(header.liveMessages, UInt64(range.messages)),
                bytes: header.liveBytes - min(header.liveBytes, UInt64(range.bodyBytes))
            )
            let limits = limitsWait ? TopicConfiguration.Retention() : configuration.retention
            let isDue =
                end <= purgeTarget || rest.messages >= limits.maxMessages ?? .max
                || rest.size(in: configuration) >= limits.maxBytes ?? .max
                || range.lastTime < limits.expiredBefore(at: expiry)
                    && !configuration.writesDeleteMarkers
            // The object's totals are right only if none of its messages is deleted yet.
            guard isDue, end <= floor,
                end.rawValue - first.rawValue
                    == UInt64(range.messages) + removals.takenCount(from: first, to: end)
            else { return }
            (header.liveMessages, header.liveBytes) = (rest.messages, rest.bytes)
            header.firstSequence = min(next, removals.firstKept(from: end))
        }
    }
}
