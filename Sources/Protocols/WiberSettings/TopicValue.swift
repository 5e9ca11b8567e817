public import WiberBase

/// The value of a topic's setting, in a form that does not depend on the interface.
public enum TopicValue: Equatable, Sendable {
    /// No limit, or no value.
    case unset
    /// On or off.
    case flag(Bool)
    /// A count, a size in bytes, or a duration in nanoseconds.
    case number(UInt64)
    /// A text, or the name of a choice.
    case text(ByteString)
    /// Subjects or tags.
    case list([ByteString])
    /// Keys and their values.
    case map([ByteString: ByteString])

    /// Creates a number, or ``unset`` for `nil`.
    public init(_ number: UInt64?) { self = number.map(Self.number) ?? .unset }

    /// The value if it is a number.
    public var number: UInt64? { if case .number(let number) = self { number } else { nil } }
    /// The value if it is a text.
    public var text: ByteString? { if case .text(let text) = self { text } else { nil } }
    /// The elements if the value is a list, and otherwise none.
    public var list: [ByteString] { if case .list(let list) = self { list } else { [] } }
    /// The entries if the value is a map, and otherwise none.
    public var map: [ByteString: ByteString] { if case .map(let map) = self { map } else { [:] } }
}

extension TopicSetting {
    private static let timeUnits: [(name: String, nanoseconds: UInt64)] = [
        ("d", 86_400_000_000_000), ("h", 3_600_000_000_000), ("m", 60_000_000_000),
        ("s", 1_000_000_000), ("ms", 1_000_000), ("us", 1_000), ("ns", 1),
    ]

    /// Formats a duration exactly, as the configuration file has it: `7d`, `1h30m` or `0s`.
    public static func duration(nanoseconds: UInt64) -> String {
        var (rest, text) = (nanoseconds, "")
        for unit in timeUnits where rest >= unit.nanoseconds {
            text += "\(rest / unit.nanoseconds)\(unit.name)"
            rest %= unit.nanoseconds
        }
        return text.isEmpty ? "0s" : text
    }

    /// Returns a value as the configuration file has it, with a unit for a size or a duration.
    public func spelled(_ value: TopicValue) -> TopicValue {
        switch (kind, value) {
        case (.size, .number(let bytes)): .text(ByteString(SizeText.format(bytes: bytes)))
        case (.duration, .number(let span)): .text(ByteString(Self.duration(nanoseconds: span)))
        case _: value
        }
    }
}
