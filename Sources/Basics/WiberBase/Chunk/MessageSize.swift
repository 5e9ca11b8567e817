/// The sizes that limit and classify messages, in bytes
/// (docs/design/write-ahead-log.md#large-messages).
///
/// `max_payload` limits only what clients publish. Every format takes the largest message, whatever
/// the setting.
public enum MessageSize {
    /// The default of `max_payload`.
    @inlinable public static var standard: Int { 1 << 20 }
    /// The highest `max_payload`.
    @inlinable public static var highest: Int { 64 << 20 }
    /// The size above which a message, a chunk or a frame is *large*.
    ///
    /// With the default `max_payload`, no message or chunk is.
    @inlinable public static var large: Int { 2 << 20 }
    /// The longest response that contains one message, which JSON encodes in base64.
    @inlinable public static var responseMax: Int { 96 << 20 }
}
