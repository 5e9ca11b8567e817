/// Tracks the core messages for one other node that are dropped because it does not respond.
struct RouteOverflow {
    /// The most bytes of interest changes that are queued behind a frozen node's full connection.
    static let interestBytesMax = 16 << 20

    /// The most bytes of messages that are queued for a full connection, although nothing pauses
    /// their source.
    private static let unpausedBytesMax = 64 << 20

    private var unpausedBytes = 0
    private var dropped: UInt64 = 0
    private var interestBytes = 0

    /// Counts a dropped message, and returns whether it is the first since ``end()``.
    mutating func drop() -> Bool {
        dropped += 1
        return dropped == 1
    }

    /// Counts queued interest changes, and returns whether they are still within their limit.
    mutating func queueInterest(bytes: Int) -> Bool {
        interestBytes += bytes
        return interestBytes <= Self.interestBytesMax
    }

    /// Counts a message whose source does not pause, and returns whether it is within the limit.
    mutating func queueUnpaused(bytes: Int) -> Bool {
        unpausedBytes += bytes
        return unpausedBytes <= Self.unpausedBytesMax
    }

    /// Notes that the connection has taken all queued messages.
    mutating func didDrain() { unpausedBytes = 0 }

    /// Resets the counts, and returns the number of dropped messages.
    mutating func end() -> UInt64 {
        defer { (dropped, interestBytes) = (0, 0) }
        return dropped
    }
}
