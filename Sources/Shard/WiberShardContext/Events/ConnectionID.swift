public import WiberBase

/// Identifies a connection of a shard.
///
/// The host assigns even numbers to accepted connections. The shard assigns odd numbers to the
/// connections that it dials, and to its tunnels.
public struct ConnectionID: Hashable, Sendable, CustomStringConvertible {
    /// The number of the connection.
    public let rawValue: UInt64
    /// Creates an identifier from its number.
    public init(rawValue: UInt64) { self.rawValue = rawValue }
    /// The number in decimal.
    public var description: String { String(rawValue) }

    // swift-format-ignore: NoLeadingUnderscores
    /// Hashes the value as an `AssignedNumber`.
    @inlinable public func _rawHashValue(seed: Int) -> Int {
        AssignedNumber.hash(rawValue, seed: seed)
    }
}
