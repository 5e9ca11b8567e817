public import WiberBase

/// The fixed rules of event-time order.
///
/// Every reader must use the same ones to get the same order.
public enum ReorderWindow {
    /// The allowed lengths of a window.
    public static let range = Instant.Span.milliseconds(1)...Instant.Span.seconds(3_600)
    /// After this much log time without an event time, all held messages are released.
    public static let quietTime = Instant.Span.seconds(1)
    /// How far an event time may be ahead of its message's timestamp and still be ordered.
    public static let aheadMax = Instant.Span.seconds(1)
    /// The maximum number of messages that a reader holds.
    public static let messagesMax = 100_000
    /// The maximum stored size of the messages that a reader holds, in bytes (32 MiB).
    public static let bytesMax = 32 << 20
}
