/// The level that a publisher gives a message, for consumers with priorities.
public enum MessagePriority: UInt8, Sendable, CaseIterable {
    /// Delivered before the other levels.
    case high
    /// The level of a message without the header.
    case normal
    /// Delivered after the other levels.
    case low

    /// Parses a ``name``, in any mix of upper and lower case.
    public init?(name: some Collection<UInt8>) {
        let found = Self.allCases.first { $0.name.utf8.elementsEqual(name) { $0 == $1 | 0x20 } }
        guard let found else { return nil }
        self = found
    }

    /// `high`, `normal` or `low`.
    public var name: String {
        switch self {
        case .high: "high"
        case .normal: "normal"
        case .low: "low"
        }
    }
}
