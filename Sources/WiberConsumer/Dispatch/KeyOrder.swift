import WiberBase

/// Lets each key have one message in flight, and releases the messages of a key in log order.
///
/// The open messages of a key form a linked list, of which only the first may be delivered. A
/// message leaves its list once the log has committed that it is closed, so that no later leader
/// delivers it after its successor (docs/invariants.md, "Key order").
///
/// Keys are hashes. Two keys with the same hash only wait for each other.
struct KeyOrder {
    /// The number of held messages at which the consumer stops reading ahead.
    static let heldMax = 16_384

    private struct Link {
        let key: UInt64
        var previous: Sequence?
        var next: Sequence?
    }

    private var links: [Sequence: Link] = [:]
    /// The newest message of each key.
    private var tails: [UInt64: Sequence] = [:]
    /// The messages that may be delivered, and some that were delivered or deleted meanwhile.
    private var ready = Heap<Sequence>()
    /// The closed messages whose closing is not known to be committed, oldest first.
    private var closed = RingBuffer<Sequence>()
    /// The number of first ``closed`` messages that must be committed before any first delivery.
    private var barrier = 0
    /// The sequence from which the keys of inherited open messages must still be read.
    private(set) var resumeFrom: Sequence?

    init(_ progress: ConsumerProgress) { resumeFrom = progress.open.isEmpty ? nil : .zero }

    /// The oldest message that may be delivered.
    var next: Sequence? { barrier == 0 ? ready.first : nil }
    var uncommittedCount: Int { closed.count }
    var memoryBytes: Int {
        links.capacity * 56 + tails.capacity * 16 + (ready.count + closed.count) * 8
    }

    mutating func removeNext() { ready.popFirst() }

    /// Adds the next open message, which waits for nothing if it has no key.
    mutating func add(_ sequence: Sequence, key: UInt64?) {
        if resumeFrom != nil { resumeFrom = sequence.next }
        guard let key else { return ready.insert(sequence) }
        let previous = tails.updateValue(sequence, forKey: key)
        links[sequence] = Link(key: key, previous: previous)
        if let previous { links[previous]?.next = sequence } else { ready.insert(sequence) }
    }

    mutating func finishResuming() { resumeFrom = nil }

    /// Notes that a message is no longer open.
    mutating func close(_ sequence: Sequence) {
        if let resumeFrom, sequence >= resumeFrom {
            // Its key was never read, so any message might be its successor.
            closed.append(sequence)
            barrier = closed.count
        } else if links[sequence] != nil {
            closed.append(sequence)
        }
    }

    /// Releases the successors of the `count` oldest closed messages.
    mutating func didCommit(count: Int) {
        barrier = max(0, barrier - count)
        for _ in 0..<count {
            guard let sequence = closed.popFirst(), let link = links.removeValue(forKey: sequence)
            else { continue }
            if let previous = link.previous { links[previous]?.next = link.next }
            guard let next = link.next else {
                tails[link.key] = link.previous
                continue
            }
            links[next]?.previous = link.previous
            if link.previous == nil { ready.insert(next) }
        }
        if links.isEmpty, links.capacity > 2_048 { (links, tails) = ([:], [:]) }
    }
}
