/// A reading of a node's two logical clocks.
///
/// If event A happened before event B, both of A's values are smaller than B's.
public struct LogicalTime: Equatable, Sendable {
    /// The hybrid logical clock.
    ///
    /// For a message, this is its timestamp.
    public var hlc: Timestamp
    /// The Lamport clock.
    public var lamport: UInt64

    /// Creates a reading.
    public init(hlc: Timestamp, lamport: UInt64) {
        self.hlc = hlc
        self.lamport = lamport
    }

    /// The end of the Lamport values that a clock takes over, which are exact as JSON numbers.
    ///
    /// A clock that counted every microsecond would reach it in the year 2255. Higher values exist
    /// only in archives and backups of commit c7260db3 (docs/design/backups.md#import-validation).
    public static let lamportEnd: UInt64 = 1 << 53

    /// A reading before every event.
    public static let zero = LogicalTime(hlc: .zero, lamport: 0)

    /// Raises each value to the other reading's, where that is higher.
    public mutating func merge(_ other: LogicalTime) {
        hlc = max(hlc, other.hlc)
        lamport = max(lamport, other.lamport)
    }
}
