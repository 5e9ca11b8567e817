/// Bounds the output that the shard has handed to an I/O thread, and that no socket has taken yet.
///
/// A socket reports that it is full only after the thread has written to it. Without this window,
/// consumers would outrun a busy thread, and `client_memory` would not see their output. While the
/// window is full, each connection that gets output counts as unwritable, and the host gives the
/// shard no input from clients. Each further connection could still add one large write, so the
/// host also tells the shard about ``chargedBytes`` (docs/design/resources.md#socket-threads).
package struct OutputWindow {
    /// The size of a window on a real node, in bytes.
    package static let standardLimit = 4 << 20

    private let limit: Int
    private var inTransit = 0
    /// The connections that have had output while the window was full.
    private var held: Set<ConnectionID> = []
    private var fullSockets: Set<ConnectionID> = []
    /// Whether the limit was exceeded, and more than half of it is still in use.
    package private(set) var isFull = false

    /// Creates an empty window of `limit` bytes.
    package init(limit: Int = standardLimit) { self.limit = limit }

    /// The part of the window that a write takes, including an allowance for its system call.
    package static func cost(ofWrite bytes: Int) -> Int { bytes + 1_024 }

    /// Whether a thread must report this much written output at once.
    ///
    /// Less can wait for the thread's next input, because it cannot keep the window full.
    package static func isReportDue(_ cost: Int, limit: Int = standardLimit) -> Bool {
        cost >= limit / 4
    }

    /// The output in transit that counts in `client_memory`.
    ///
    /// It is zero while the thread owes no report, so the shard never waits for one in vain.
    package var chargedBytes: Int { Self.isReportDue(inTransit, limit: limit) ? inTransit : 0 }

    /// Counts a write that goes to the thread, and returns the event for the shard, if any.
    package mutating func post(_ cost: Int, to connection: ConnectionID) -> ShardEvent? {
        inTransit += cost
        if inTransit > limit { isFull = true }
        guard isFull, held.insert(connection).inserted, !fullSockets.contains(connection) else {
            return nil
        }
        return .writable(connection, false)
    }

    /// Counts writes that the thread has passed to its sockets, and returns the events for the shard.
    package mutating func release(_ cost: Int) -> [ShardEvent] {
        inTransit -= cost
        guard isFull, inTransit <= limit / 2 else { return [] }
        let resumed = held.subtracting(fullSockets).sorted { $0.rawValue < $1.rawValue }
        (held, isFull) = ([], false)
        return resumed.map { .writable($0, true) }
    }

    /// Records that a socket is full or has space again, and returns the event for the shard, if any.
    package mutating func setWritable(_ isWritable: Bool, _ connection: ConnectionID) -> ShardEvent?
    {
        if isWritable { fullSockets.remove(connection) } else { fullSockets.insert(connection) }
        return held.contains(connection) ? nil : .writable(connection, isWritable)
    }

    /// Forgets a connection that has closed.
    package mutating func remove(_ connection: ConnectionID) {
        held.remove(connection)
        fullSockets.remove(connection)
    }
}
