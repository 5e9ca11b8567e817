public import WiberBase

/// A password, a token or a hash, which prints as `[redacted]` in logs, errors and dumps.
public struct Secret: Equatable, Sendable, CustomStringConvertible, CustomReflectable {
    /// The secret itself.
    public let revealed: ByteString

    /// Wraps the text.
    public init(_ text: some UTF8Text) { revealed = ByteString(text) }

    /// Whether the text is meant as a bcrypt hash, even a malformed one.
    public var isHash: Bool {
        ["$2a$", "$2b$", "$2x$", "$2y$"].contains { revealed.starts(with: $0) }
    }

    /// Always `[redacted]`.
    public var description: String { "[redacted]" }
    /// A mirror without children.
    public var customMirror: Mirror { Mirror(self, children: []) }
}
