public import WiberBase

/// How a node uses the archive, in which tiered topics keep their messages
/// (docs/design/backups.md#the-archive).
public struct ArchiveSettings: Equatable, Sendable {
    /// The key for new objects.
    public var key = ArchiveKeyID.plain
    /// The time after which a topic's newest messages and its manifest are uploaded.
    public var interval = Instant.Span.seconds(60)
    /// The memory for pages that were read from the archive, in bytes.
    public var cacheBytes = 64 << 20
    /// The size of the chunks at which an object ends, in bytes; at most 256 MiB.
    public var objectBytes = 32 << 20
    /// The size of the chunks at which a page ends, in bytes.
    public var pageBytes = 1 << 20
    /// The first delay before a failed job is repeated.
    public var retryDelay = Instant.Span.seconds(1)
    /// The maximum delay before a failed job is repeated.
    public var retryDelayMax = Instant.Span.seconds(15)
    /// How long a reader waits for the archive.
    public var readTimeout = Instant.Span.seconds(8)
    /// How long the oldest object may keep messages that retention has deleted.
    public var expiryDelay = Instant.Span.seconds(3_600)
    /// The time between two searches for objects that a crash has left behind.
    public var listInterval = Instant.Span.seconds(6 * 3_600)

    /// Creates the default settings.
    public init() {}
}
