import WiberBase

/// The groups that wait for the visit of a sweep, on a node with many groups
/// (docs/design/elections.md#paced-failover).
///
/// The lanes take turns, so a few urgent groups do not wait for thousands of others.
struct VisitQueue {
    enum Lane: Int, CaseIterable {
        /// The meta group, and the topics for which a client waits.
        case awaited
        case active
        case idle

        fileprivate var bit: UInt8 { 1 << UInt8(rawValue) }
    }

    private var lanes = Lane.allCases.map { _ in RingBuffer<GroupSlot>() }
    /// The lanes that list each group, as bits.
    private var listed = TypedArray<GroupSlot, UInt8>()
    private var turn = 0

    var isEmpty: Bool { lanes.allSatisfy(\.isEmpty) }

    mutating func addSlot() { listed.append(0) }

    /// Lists a group, unless it already waits in this lane or in a more urgent one.
    mutating func append(_ slot: GroupSlot, to lane: Lane) {
        guard listed[slot] & (2 * lane.bit - 1) == 0 else { return }
        listed[slot] |= lane.bit
        lanes[lane.rawValue].append(slot)
    }

    mutating func popFirst() -> (slot: GroupSlot, lane: Lane)? {
        for _ in lanes.indices {
            turn = (turn + 1) % lanes.count
            guard let lane = Lane(rawValue: turn), let slot = lanes[turn].popFirst() else {
                continue
            }
            listed[slot] &= ~lane.bit
            return (slot, lane)
        }
        return nil
    }
}
