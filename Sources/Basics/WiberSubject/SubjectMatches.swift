/// The recipients of a message: all of ``plain``, and one member of each of ``queues``.
public struct SubjectMatches: Hashable, Sendable {
    /// The subscriptions without a queue group, sorted by ID.
    public internal(set) var plain: [SubscriptionID] = []
    /// The queue groups, sorted bytewise by name, each with at least one member.
    public internal(set) var queues: [QueueMatch] = []

    /// Whether the message has no recipients.
    public var isEmpty: Bool { plain.isEmpty && queues.isEmpty }

    /// The number of subscriptions, including all queue members, in O(queues).
    public var count: Int { queues.reduce(plain.count) { $0 + $1.members.count } }

    /// The matching queue group with this name, if any, in O(log queues).
    public func queue(named name: [UInt8]) -> QueueMatch? {
        let position = insertionPoint(of: name)
        return position < queues.count && queues[position].name == name ? queues[position] : nil
    }
}

/// A matching queue group, from which the caller picks one member to receive the message.
public struct QueueMatch: Hashable, Sendable {
    /// The name of the queue group.
    public let name: [UInt8]
    /// The group's subscriptions, sorted by ID and never empty.
    public internal(set) var members: [SubscriptionID]
}

extension SubjectMatches {
    /// Creates the matches that consist of one plain subscription.
    package init(only id: SubscriptionID) { plain = [id] }

    /// Adds a subscription, or returns `false` if it is already present.
    mutating func insert(_ id: SubscriptionID, queue: [UInt8]?) -> Bool {
        guard let queue else { return plain.insertSorted(id) }
        let position = insertionPoint(of: queue)
        if position < queues.count, queues[position].name == queue {
            return queues[position].members.insertSorted(id)
        }
        queues.insert(QueueMatch(name: queue, members: [id]), at: position)
        return true
    }

    /// Removes a subscription, or returns `false` if it is not present.
    mutating func remove(_ id: SubscriptionID, queue: [UInt8]?) -> Bool {
        guard let queue else { return plain.removeSorted(id) }
        let position = insertionPoint(of: queue)
        guard position < queues.count, queues[position].name == queue else { return false }
        let isRemoved = queues[position].members.removeSorted(id)
        if queues[position].members.isEmpty {
            queues.remove(at: position)
            queues.releaseSpareCapacity()
        }
        return isRemoved
    }

    /// The index at which the queue group is, or would be inserted.
    private func insertionPoint(of queue: [UInt8]) -> Int {
        var low = 0
        var high = queues.count
        while low < high {
            let middle = (low + high) / 2
            if queues[middle].name.lexicographicallyPrecedes(queue) {
                low = middle + 1
            } else {
                high = middle
            }
        }
        return low
    }
}

extension [SubscriptionID] {
    /// Inserts an ID in order, or returns `false` if it is present; O(1) for the highest ID.
    fileprivate mutating func insertSorted(_ id: SubscriptionID) -> Bool {
        let position = insertionPoint(of: id)
        if position < count, self[position] == id { return false }
        insert(id, at: position)
        return true
    }

    /// Removes an ID, or returns `false` if it is not present.
    fileprivate mutating func removeSorted(_ id: SubscriptionID) -> Bool {
        let position = insertionPoint(of: id)
        guard position < count, self[position] == id else { return false }
        remove(at: position)
        releaseSpareCapacity()
        return true
    }

    /// The index at which the ID is, or would be inserted.
    private func insertionPoint(of id: SubscriptionID) -> Int {
        guard let last, id.rawValue <= last.rawValue else { return count }
        var low = 0
        var high = count
        while low < high {
            let middle = (low + high) / 2
            if self[middle].rawValue < id.rawValue { low = middle + 1 } else { high = middle }
        }
        return low
    }
}
