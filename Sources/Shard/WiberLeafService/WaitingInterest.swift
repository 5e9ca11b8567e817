import WiberFrontend

/// The interest that a hub has announced on a connection which is not in use yet.
struct WaitingInterest {
    private var entries: [(interest: Interest, weight: Int)] = []
    private var positions: [Interest: Int] = [:]
    /// An estimate of the memory in use, in bytes.
    private(set) var byteCount = 0

    var count: Int { entries.count }
    var isEmpty: Bool { entries.isEmpty }

    /// Sets the number of subscribers, or removes the interest if that is 0.
    mutating func set(_ interest: Interest, weight: Int) {
        if let position = positions.removeValue(forKey: interest) {
            entries.swapAt(position, entries.count - 1)
            entries.removeLast()
            if position < entries.count { positions[entries[position].interest] = position }
            byteCount -= Self.size(of: interest)
        }
        guard weight > 0 else { return }
        positions[interest] = entries.count
        entries.append((interest, weight))
        byteCount += Self.size(of: interest)
    }

    /// Removes and returns any entry.
    mutating func take() -> (interest: Interest, weight: Int)? {
        guard let entry = entries.last else { return nil }
        set(entry.interest, weight: 0)
        if entries.isEmpty { self = WaitingInterest() }
        return entry
    }

    private static func size(of interest: Interest) -> Int {
        256 + interest.subject.count + (interest.queue?.count ?? 0)
    }
}
