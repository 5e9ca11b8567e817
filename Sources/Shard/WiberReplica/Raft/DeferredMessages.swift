import WiberBase

/// The Raft messages of idle topics for which a turn had no time
/// (docs/design/elections.md#paced-failover).
///
/// The messages of one group keep their order.
struct DeferredMessages {
    struct Message: Equatable {
        let node: NodeID
        /// The sender's process, whose messages are void once it has restarted.
        let incarnation: UInt64
        let body: [UInt8]
    }

    /// The size of the largest message that may wait, in bytes.
    private static let lengthMax = 512
    private static let countMax = 1 << 16

    private var messages: [GroupID: [Message]] = [:]
    /// The groups in the order of their first message, and some whose messages are gone.
    private var order = RingBuffer<GroupID>()
    private(set) var count = 0

    var isEmpty: Bool { order.isEmpty }

    func hasSpace(for length: Int) -> Bool {
        length <= Self.lengthMax && max(count, order.count) < Self.countMax
    }

    func contains(_ group: GroupID) -> Bool { count > 0 && messages[group] != nil }

    /// Adds a message, unless it only repeats the group's last one.
    mutating func append(_ message: Message, of group: GroupID) {
        let last = messages[group]?.last
        guard last != message else { return }
        if last == nil { order.append(group) }
        messages[group, default: []].append(message)
        count += 1
    }

    /// Returns the group whose messages are next.
    mutating func popGroup() -> GroupID? { order.popFirst() }

    mutating func take(of group: GroupID) -> [Message] {
        let taken = messages.removeValue(forKey: group) ?? []
        count -= taken.count
        return taken
    }
}
