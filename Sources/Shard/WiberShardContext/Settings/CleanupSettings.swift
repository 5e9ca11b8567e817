public import WiberBase

/// The settings that decide when a node removes the traces of deleted topics and messages.
public struct CleanupSettings: Sendable {
    /// The minimum growth of the meta log between two checkpoints, in bytes.
    public var checkpointBytes = 256 << 10
    /// How long the files of a deleted topic are kept for an operator to copy, unless space is
    /// short.
    public var trashDelay = Instant.Span.seconds(60)

    /// The reclaimable space that any topic may keep, in bytes
    /// (docs/design/disk-space.md#freeing-space-early).
    public var reclaimBytesMin: UInt64 = 512 << 10

    /// The time for which a topic's log must hardly grow before the topic counts as at rest.
    public var restTime = Instant.Span.seconds(5)

    /// The target size of one entry of a checkpoint, in bytes.
    package var pieceBytes: Int { checkpointBytes / 4 }

    /// Creates the default settings.
    public init() {}
}
