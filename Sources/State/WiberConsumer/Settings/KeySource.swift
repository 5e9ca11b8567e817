public import WiberBase

/// The part of a message that is its key, for a consumer whose keys take turns.
public enum KeySource: Equatable, Sendable {
    /// The whole subject.
    case subject
    /// One token of the subject, counted from 1.
    case token(Int)
    /// The first value of the header with this name, or else with this name in another case.
    case header([UInt8])

    /// The metadata key that selects a source.
    public static let metadataKey: ByteString = "wiber.key"

    /// Parses `subject`, `subject:N` or `header:Name`.
    public init?(_ text: some UTF8Text) {
        let parts = text.utf8
            .split(separator: UInt8(ascii: ":"), maxSplits: 1, omittingEmptySubsequences: false)
            .map { ByteString(bytes: $0) }
        if parts == ["subject"] {
            self = .subject
        } else if parts.count == 2, parts[0] == "subject", let number = UInt8(parts[1].text),
            number > 0
        {
            self = .token(Int(number))
        } else if parts.count == 2, parts[0] == "header", (1...255).contains(parts[1].utf8.count),
            parts[1].utf8.allSatisfy({ (0x21...0x7e).contains($0) && $0 != UInt8(ascii: ":") })
        {
            self = .header(Array(parts[1].utf8))
        } else {
            return nil
        }
    }
}

extension ConsumerConfiguration {
    /// The key by which messages take turns, or `nil` if they have none.
    public var keySource: KeySource? { metadata[KeySource.metadataKey].flatMap { KeySource($0) } }
}
