import WiberBase

/// The pending replies of one connection.
///
/// Replies leave in the order of the requests. With ``isUnordered``, they leave as soon as they are
/// known.
///
/// Each entry has a ticket, and stands for one request or for a run of publishes with the same
/// outcome. A run goes into one chunk with consecutive sequences, so one answer serves all of it.
package struct ReplyQueue {
    private var entries = RingBuffer<Entry>()
    /// The ticket of the oldest entry.
    ///
    /// Tickets are consecutive.
    private var firstTicket: UInt64 = 0
    /// The number of requests that were ever queued.
    private var totalRequests: UInt64 = 0
    /// Whether replies may overtake each other, as on NATS, where each has its own subject.
    package var isUnordered = false
    /// With ``isUnordered``, the entries that are completed but not yet taken.
    private var completedTickets = RingBuffer<UInt64>()
    /// The outcomes of the last entry that ``nextPublishes()`` has not returned yet.
    private var rest: (before: UInt64, replies: ArraySlice<PublishReply>) = (0, [])
    /// The number of requests whose replies have not been sent.
    package private(set) var requestCount = 0
    /// The bytes of the publishes and the encoded replies in the queue.
    package private(set) var byteCount = 0
    /// An estimate of the memory that the waiting requests use, in bytes.
    package var memoryBytes: Int { byteCount + requestCount * 64 }
    /// ``requestCount``, ``byteCount`` and ``memoryBytes``, in one access.
    package var load: (requests: Int, bytes: Int, memory: Int) {
        (requestCount, byteCount, memoryBytes)
    }

    /// The outcome of an entry.
    enum State {
        /// The outcome is not known yet.
        case pending
        /// The publishes were stored with consecutive sequences, starting at `first`.
        case sequences(first: Sequence)
        /// The outcomes of the publishes, in order.
        case publishes([PublishReply])
        /// The encoded reply, including its line endings.
        case bytes([UInt8])
        /// The reply has been sent ahead of an earlier entry.
        case taken
    }

    private struct Entry {
        /// The number of earlier requests on the connection.
        let before: UInt64
        var count: UInt32
        var byteCount: Int
        var state: State
        /// When the first publish arrived; ``Instant/zero`` for other requests.
        var arrival = Instant.zero
    }

    /// Adds a request whose reply comes later, and returns its ticket.
    ///
    /// A publish that may be acknowledged gives its `arrival`, for the latency histogram.
    mutating func add(byteCount: Int = 0, arrival: Instant = .zero) -> UInt64 {
        var entry = Entry(before: totalRequests, count: 1, byteCount: byteCount, state: .pending)
        entry.arrival = arrival
        append(entry)
        self.byteCount += byteCount
        return firstTicket + UInt64(entries.count) - 1
    }

    /// Whether `ticket` is the newest entry, so that its run may grow.
    package func isNewest(_ ticket: UInt64) -> Bool {
        firstTicket + UInt64(entries.count) == ticket + 1
    }

    /// Adds publishes to a run, which must be the newest entry.
    package mutating func extend(_ ticket: UInt64, count: Int = 1, byteCount: Int) {
        let index = Int(ticket - firstTicket)
        invariant(index == entries.count - 1, "only the newest run grows")
        entries[index].count += UInt32(count)
        entries[index].byteCount += byteCount
        requestCount += count
        totalRequests += UInt64(count)
        self.byteCount += byteCount
    }

    /// Queues an encoded reply, or writes it to `out` at once if no earlier request is waiting.
    package mutating func add(reply: [UInt8], into out: inout [UInt8]) {
        if entries.isEmpty { return out.append(contentsOf: reply) }
        let entry = Entry(
            before: totalRequests,
            count: 1,
            byteCount: reply.count,
            state: .bytes(reply)
        )
        append(entry)
        byteCount += reply.count
    }

    /// Records the outcome of an entry, unless it already has one.
    ///
    /// - Returns: The entry's arrival time and request count, or `nil` if the outcome is ignored.
    @discardableResult
    mutating func complete(_ ticket: UInt64, _ state: State) -> (arrival: Instant, count: UInt32)? {
        guard ticket >= firstTicket, ticket - firstTicket < UInt64(entries.count) else {
            return nil
        }
        let index = Int(ticket - firstTicket)
        guard case .pending = entries[index].state else { return nil }
        entries[index].state = state
        if isUnordered { completedTickets.append(ticket) }
        return (entries[index].arrival, entries[index].count)
    }

    /// The number of requests that a ticket stands for; 0 if it has left the queue.
    func count(of ticket: UInt64) -> UInt32 {
        guard ticket >= firstTicket, ticket - firstTicket < UInt64(entries.count) else { return 0 }
        return entries[Int(ticket - firstTicket)].count
    }

    /// Writes the replies to `out` in order, up to the first pending entry.
    ///
    /// `encode` writes the outcomes of publishes in the client's protocol.
    package mutating func drain(
        into out: inout [UInt8],
        encode: (PublishReply, inout [UInt8]) -> Void
    ) {
        while let entry = entries.first {
            switch entry.state {
            case .pending, .taken: return
            case .bytes(let bytes): out.append(contentsOf: bytes)
            case .publishes(let replies): for reply in replies { encode(reply, &out) }
            case .sequences(let first): encode(.stored(first: first, count: entry.count), &out)
            }
            release(entry)
            popFirst()
        }
    }

    /// Takes the next outcome from an unordered queue that contains only publishes.
    ///
    /// - Returns: The number of earlier requests on the connection, and the outcome; `nil` if no
    ///   entry is completed.
    package mutating func nextPublishes() -> (before: UInt64, reply: PublishReply)? {
        while rest.replies.isEmpty {
            guard let entry = takeCompleted() else { return nil }
            let (before, count) = (entry.before, entry.count)
            switch entry.state {
            case .publishes(let replies): rest = (before, replies[...])
            case .sequences(let first): return (before, .stored(first: first, count: count))
            case .pending, .bytes, .taken:
                return (before, .failed(.unknown, "No reply was received.", count: count))
            }
        }
        let (before, reply) = (rest.before, rest.replies.removeFirst())
        rest.before += UInt64(reply.count)
        // An empty slice would keep the whole array alive.
        if rest.replies.isEmpty { rest.replies = [] }
        return (before, reply)
    }

    private mutating func takeCompleted() -> Entry? {
        guard let ticket = completedTickets.popFirst() else { return nil }
        let index = Int(ticket - firstTicket)
        let entry = entries[index]
        if index == 0 { popFirst() } else { entries[index].state = .taken }
        release(entry)
        while case .taken? = entries.first?.state { popFirst() }
        return entry
    }

    private mutating func append(_ entry: Entry) {
        entries.append(entry)
        requestCount += 1
        totalRequests += 1
    }

    /// Stops counting an entry as waiting.
    private mutating func release(_ entry: Entry) {
        requestCount -= Int(entry.count)
        byteCount -= entry.byteCount
    }

    private mutating func popFirst() {
        entries.popFirst()
        firstTicket += 1
    }
}
