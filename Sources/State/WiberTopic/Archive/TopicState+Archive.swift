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
}
