public import WiberBase
import WiberSubject

/// Changes to a topic's configuration.
///
/// A property that is `nil` keeps its value. For a double optional, `.some(nil)` removes the
/// setting.
public struct TopicChanges: Equatable, Sendable {
    /// The free-form description.
    public var description: ByteString?
    /// The subject filters that the topic captures.
    public var subjects: [ByteString]?
    /// The event that removes a message, in addition to the limits.
    public var retentionPolicy: TopicConfiguration.RetentionPolicy?
    /// The maximum age of a message, in nanoseconds.
    public var maxAge: UInt64??
    /// The size above which the oldest messages are deleted, in bytes.
    public var maxBytes: UInt64??
    /// The number of messages above which the oldest are deleted.
    public var maxMessages: UInt64??
    /// The number of messages that are kept for each subject.
    public var maxPerSubject: UInt64??
    /// Whether the `Nats-Rollup` header may delete earlier messages.
    public var allowsRollup: Bool?
    /// The time without use after which the topic is deleted, in nanoseconds.
    public var deleteAfterIdle: UInt64??
    /// The deduplication window, in nanoseconds.
    public var dedupWindow: UInt64?
    /// Whether a publish may set a TTL for its message.
    public var allowsTimeToLive: Bool?
    /// The TTL of messages that set none, in nanoseconds.
    public var timeToLiveDefault: UInt64??
    /// The retention hold: limits delete no message from this sequence on.
    public var keepFrom: UInt64??
    /// The tags that every node with a replica must have.
    public var placementTags: [String]?
    /// The tag over whose values the replicas are spread.
    public var spread: String??
    /// The size above which publishes are refused, in bytes.
    public var quotaBytes: UInt64??
    /// The number of messages above which publishes are refused.
    public var quotaMessages: UInt64??
    /// The compression of closed segments.
    public var compression: TopicConfiguration.Compression?
    /// The age from which messages are kept only in the archive, in nanoseconds.
    public var localMaxAge: UInt64??
    /// The size on a node's disk above which the oldest messages are only in the archive, in bytes.
    public var localMaxBytes: UInt64??

    /// Creates an empty set of changes.
    public init() {}

    /// Returns `configuration` with the changes applied.
    package func applied(to configuration: TopicConfiguration) -> TopicConfiguration {
        var new = configuration
        if let description { new.description = description }
        if let subjects { new.subjects = subjects }
        if let retentionPolicy { new.stream.retentionPolicy = retentionPolicy }
        if let maxAge { new.retention.maxAge = maxAge }
        if let maxBytes { new.retention.maxBytes = maxBytes }
        if let maxMessages { new.retention.maxMessages = maxMessages }
        if let maxPerSubject { new.retention.maxPerSubject = maxPerSubject }
        if let allowsRollup { new.allowsRollup = allowsRollup }
        if let deleteAfterIdle { new.deleteAfterIdle = deleteAfterIdle }
        if let dedupWindow { new.dedupWindow = dedupWindow }
        if let allowsTimeToLive { new.allowsTimeToLive = allowsTimeToLive }
        if let timeToLiveDefault { new.timeToLiveDefault = timeToLiveDefault }
        if let keepFrom { new.keepFrom = keepFrom }
        if let placementTags { new.placement.tags = placementTags }
        if let spread { new.placement.spread = spread }
        if let quotaBytes { new.quota.bytes = quotaBytes }
        if let quotaMessages { new.quota.messages = quotaMessages }
        if let compression { new.compression = compression }
        if let localMaxAge { new.localRetention.maxAge = localMaxAge }
        if let localMaxBytes { new.localRetention.maxBytes = localMaxBytes }
        new.inheritSubjects(of: configuration)
        return new
    }
}
