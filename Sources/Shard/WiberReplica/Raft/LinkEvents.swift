import WiberBase
import WiberRaft

/// The changes of peer links that not every group has seen yet
/// (docs/design/elections.md#paced-failover).
///
/// Each group gets them in order, and before any other input.
struct LinkEvents {
    struct Event {
        let input: Input
        let isForLeadersOnly: Bool
    }

    private var events: [Event] = []
    /// The number of the first of `events`.
    private var first = 0
    /// The number of the next event for each group.
    private var next = TypedArray<GroupSlot, Int>()
    /// The position of the pass over all groups, and the events that this pass completes.
    private var pass = (slot: GroupSlot.meta, end: 0)

    var isEmpty: Bool { events.isEmpty }
    var count: Int { events.count }
    private var end: Int { first + events.count }

    mutating func append(_ event: Event) {
        if isEmpty { pass = (.meta, end + 1) }
        events.append(event)
    }

    /// Skips all events so far, for a replica that has not existed when they happened.
    mutating func skipAll(for slot: GroupSlot) { next.store(end, at: slot) }

    mutating func popFirst(for slot: GroupSlot) -> Event? {
        guard next[slot] < end else { return nil }
        next[slot] += 1
        return events[next[slot] - 1 - first]
    }

    /// Returns the next group of the pass, which must get its events before the next call.
    mutating func nextSlot() -> GroupSlot? {
        if pass.slot == next.endIndex {
            events.removeFirst(pass.end - first)
            first = pass.end
            pass = (.meta, end)
        }
        guard !isEmpty else { return nil }
        defer { pass.slot = pass.slot.advanced(by: 1) }
        return pass.slot
    }
}
