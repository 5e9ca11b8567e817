public import WiberBase

/// The settings that decide when a node removes the traces of deleted topics.
public struct CleanupSettings: Sendable {
    /// The minimum growth of the meta log between two checkpoints, in bytes.
    public var checkpointBytes = 256 << 10
    /// How long the files of a deleted topic are kept for an operator to copy, unless the disk is
    /// full.
    public var trashDelay = Instant.Span.seconds(60)

    /// The target size of one entry of a checkpoint, in bytes.
    package var pieceBytes: Int { checkpointBytes / 4 }

    /// Creates the default settings.
    public init() {}
}
