import WiberBase

/// Lets each key have one message in flight, and releases the messages of a key in log order.
///
/// The open messages of a key form a linked list, of which only the first may be delivered. A
/// message leaves its list when it is closed. The log records that no later than the reservation of
/// its successor, so no later leader delivers it after that one (docs/invariants.md, "Key order").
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
    /// The sequence from which the keys of inherited open messages must still be read.
    private(set) var resumeFrom: Sequence?

    init(_ progress: ConsumerProgress) { resumeFrom = progress.open.isEmpty ? nil : .zero }

    /// The oldest message that may be delivered.
    var next: Sequence? { ready.first }
    var memoryBytes: Int { links.capacity * 56 + tails.capacity * 16 + ready.count * 8 }

    /// Returns whether a later message with the same key waits for this one.
    func hasSuccessor(_ sequence: Sequence) -> Bool { links[sequence]?.next != nil }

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

    /// Notes that a message is no longer open, and releases its successor.
    mutating func close(_ sequence: Sequence) {
        guard let link = links.removeValue(forKey: sequence) else { return }
        if let previous = link.previous { links[previous]?.next = link.next }
        if let next = link.next {
            links[next]?.previous = link.previous
            if link.previous == nil { ready.insert(next) }
        } else {
            tails[link.key] = link.previous
        }
        if links.isEmpty, links.capacity > 2_048 { (links, tails) = ([:], [:]) }
    }
}
