/// Bounds the input that an I/O thread has handed to the shard, and that the shard has not taken.
///
/// Positions count all input of the thread in bytes. The shard reports its position with its next
/// output, so a request and its reply cost no further wake-up
/// (docs/design/resources.md#socket-threads).
struct InputWindow {
    /// The size of the window, in bytes.
    static let limit = 4 << 20
    /// The input of one connection that may be in transit before it is paused, in bytes.
    ///
    /// A pause that the shard asks for admits this much, and one more read.
    static let connectionLimit = 16 << 10
    /// The lower limit for the start of a connection's input, and the length of that start, in bytes.
    ///
    /// The shard pauses a client while it checks its login, and has little memory for the input that
    /// still arrives.
    static let start = (limit: 2 << 10, length: 64 << 10)
    /// The memory that an event needs besides its bytes.
    private static let overhead = 64

    /// One connection's input in transit.
    struct Share {
        fileprivate var bytes = 0
        /// The earlier input, which the shard has taken.
        fileprivate var takenBytes = 0
        /// The position after its last read.
        fileprivate var end: UInt64 = 0
    }

    /// The position after the last read.
    private(set) var position: UInt64 = 0
    private var taken: UInt64 = 0

    /// Whether the shard must report this much taken input at once.
    static func isReportDue(_ bytes: UInt64) -> Bool { bytes >= limit / 4 }

    /// Whether every connection must pause after its next read.
    var isFull: Bool { position - taken >= Self.limit }

    /// Counts a read, and returns whether its connection may be read again.
    mutating func post(_ bytes: Int, from share: inout Share) -> Bool {
        if share.end <= taken {
            (share.takenBytes, share.bytes) = (share.takenBytes + share.bytes, 0)
        }
        share.bytes += bytes
        position += UInt64(bytes + Self.overhead)
        share.end = position
        let limit = share.takenBytes < Self.start.length ? Self.start.limit : Self.connectionLimit
        return share.bytes < limit && !isFull
    }

    /// Records that the shard has taken the input before a position.
    mutating func release(through end: UInt64) { taken = max(taken, end) }

    /// Whether a paused connection may be read again.
    func mayResume(_ share: Share) -> Bool {
        share.end <= taken && position - taken <= Self.limit / 2
    }
}
