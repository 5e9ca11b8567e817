package import WiberBase
package import WiberWire

/// What became of some publishes in a row.
package enum PublishReply: Equatable {
    /// Stored, from this sequence on.
    case stored(first: Sequence, count: UInt32)
    /// Stored before, from this sequence on.
    case duplicate(first: Sequence, count: UInt32)
    /// One message that is stored, with the logical clocks that its publisher asked for.
    case stamped(Sequence, isDuplicate: Bool, LogicalTime)
    /// Not stored, or nobody knows.
    case failed(LineErrorCode, String, count: UInt32)

    /// How many publishes it is about.
    package var count: UInt32 {
        switch self {
        case .stored(_, let count), .duplicate(_, let count), .failed(_, _, let count): count
        case .stamped: 1
        }
    }

    /// How many of the publishes are stored, now or as duplicates.
    var acknowledgedCount: UInt32 {
        if case .failed = self { 0 } else { count }
    }

    /// Writes a line for each.
    func write(into out: inout [UInt8]) {
        for place in 0..<UInt64(count) {
            switch self {
            case .stored(let first, _):
                LineWriter.ok(Sequence(first.rawValue &+ place), isDuplicate: false, into: &out)
            case .duplicate(let first, _):
                LineWriter.ok(Sequence(first.rawValue &+ place), isDuplicate: true, into: &out)
            case .stamped(let sequence, let isDuplicate, _):
                LineWriter.ok(sequence, isDuplicate: isDuplicate, into: &out)
            case .failed(let code, let text, _): LineWriter.error(code, text, into: &out)
            }
        }
    }
}

/// The replies of one connection, kept in the order of its requests; or, if each publish says where its
/// answer goes, in the order in which they are known.
///
/// A slot is one request, or a run of publishes that share their fate: they went into one chunk
/// with consecutive sequences, so one answer serves them all.
package struct ReplyQueue {
    /// What is known about a slot.
    enum State {
        /// Nothing yet.
        case pending
        /// The first publish got this sequence, each later one the next.
        case sequences(first: Sequence)
        /// What became of the publishes of the slot, in order.
        case publishes([PublishReply])
        /// The whole reply, line ends included.
        case bytes([UInt8])
        /// Answered, ahead of one that came before it.
        case taken
    }

    private struct Slot {
        /// How many requests there were before it on the connection.
        let before: UInt64
        var count: UInt32
        var byteCount: Int
        var state: State
        /// When the first publish arrived; ``Instant/zero`` for other requests.
        var arrival = Instant.zero
    }

    private var slots = RingBuffer<Slot>()
    private var firstSlot: UInt64 = 0
    private var requestsEver: UInt64 = 0
    /// Whether answers wait for nothing but their own publishes.
    package var isUnordered = false
    /// Slots that are answered and not taken, if answers need no order.
    private var known = RingBuffer<UInt64>()
    /// The requests that wait.
    package private(set) var requestCount = 0
    /// The bytes of publishes that wait.
    package private(set) var byteCount = 0
    /// An estimate of the memory that the waiting requests use, in bytes.
    package var memoryBytes: Int { byteCount + requestCount * 64 }

    /// Adds a request whose reply comes later; returns its slot.
    ///
    /// A publish that may be acknowledged gives its `arrival`, for the latency histogram.
    mutating func add(byteCount: Int = 0, arrival: Instant = .zero) -> UInt64 {
        var slot = Slot(before: requestsEver, count: 1, byteCount: byteCount, state: .pending)
        slot.arrival = arrival
        append(slot)
        self.byteCount += byteCount
        return firstSlot + UInt64(slots.count) - 1
    }

    /// Whether `slot` is the newest, so that a run may grow.
    package func isNewest(_ slot: UInt64) -> Bool { firstSlot + UInt64(slots.count) == slot + 1 }

    /// Makes the run at `slot` one publish longer.
    package mutating func extend(_ slot: UInt64, byteCount: Int) {
        let place = Int(slot - firstSlot)
        invariant(place == slots.count - 1, "only the newest run grows")
        slots[place].count += 1
        slots[place].byteCount += byteCount
        requestCount += 1
        requestsEver += 1
        self.byteCount += byteCount
    }

    /// Adds a reply that is known at once.
    package mutating func add(reply: [UInt8], into out: inout [UInt8]) {
        if slots.isEmpty { return out.append(contentsOf: reply) }
        let slot = Slot(
            before: requestsEver,
            count: 1,
            byteCount: reply.count,
            state: .bytes(reply)
        )
        append(slot)
        byteCount += reply.count
    }

    private mutating func append(_ slot: Slot) {
        slots.append(slot)
        requestCount += 1
        requestsEver += 1
    }

    /// Answers a slot; later answers to the same slot are ignored.
    ///
    /// - Returns: The slot's arrival time and request count, or `nil` if the answer is ignored.
    @discardableResult
    mutating func complete(_ slot: UInt64, _ state: State) -> (arrival: Instant, count: UInt32)? {
        guard slot >= firstSlot, slot - firstSlot < UInt64(slots.count) else { return nil }
        let place = Int(slot - firstSlot)
        guard case .pending = slots[place].state else { return nil }
        slots[place].state = state
        if isUnordered { known.append(slot) }
        return (slots[place].arrival, slots[place].count)
    }

    /// How many requests a slot stands for.
    func count(of slot: UInt64) -> UInt32 {
        guard slot >= firstSlot, slot - firstSlot < UInt64(slots.count) else { return 0 }
        return slots[Int(slot - firstSlot)].count
    }

    /// Moves every reply whose turn has come to `out`.
    package mutating func drain(into out: inout [UInt8]) {
        while let slot = slots.first {
            switch slot.state {
            case .pending, .taken: return
            case .bytes(let bytes): out.append(contentsOf: bytes)
            case .publishes(let replies): for reply in replies { reply.write(into: &out) }
            case .sequences(let first):
                PublishReply.stored(first: first, count: slot.count).write(into: &out)
            }
            settle(slot)
            popFirst()
        }
    }

    /// What became of some publishes in a row, on a connection that is unordered and has nothing else;
    /// `before` says how many there were before them, ever.
    ///
    /// - Returns: `nil` if nothing more is known.
    package mutating func nextPublishes() -> (before: UInt64, replies: [PublishReply])? {
        guard let number = known.popFirst() else { return nil }
        let place = Int(number - firstSlot)
        let slot = slots[place]
        slots[place].state = .taken
        settle(slot)
        while case .taken? = slots.first?.state { popFirst() }
        switch slot.state {
        case .publishes(let replies): return (slot.before, replies)
        case .sequences(let first):
            return (slot.before, [.stored(first: first, count: slot.count)])
        case .pending, .bytes, .taken:
            return (slot.before, [.failed(.unknown, "No reply was received.", count: slot.count)])
        }
    }

    /// It waits no longer.
    private mutating func settle(_ slot: Slot) {
        requestCount -= Int(slot.count)
        byteCount -= slot.byteCount
    }

    private mutating func popFirst() {
        slots.popFirst()
        firstSlot += 1
    }
}
