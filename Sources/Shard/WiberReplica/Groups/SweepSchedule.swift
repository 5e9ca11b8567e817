import WiberBase

/// Decides which groups a sweep visits (docs/design/resources.md#sleeping-topics).
///
/// An active group is visited by every sweep. An idle one is visited once a second while it has work
/// that is due, and otherwise sleeps until its next deadline.
struct SweepSchedule {
    /// How long a group stays active after ``markActive(_:at:)``.
    private static let activeSpan = Instant.Span.seconds(1)
    /// The shortest sleep of a group without a deadline, in seconds; the longest is twice as long.
    ///
    /// The visit after it limits the harm of a deadline that a component has failed to set.
    private static let sleepSeconds = 30
    /// The number of sweeps over which the idle groups that are due are spread.
    private static let rotation = 10

    private struct Entry {
        var activeUntil: Instant
        var dueAt: Instant
    }

    private var entries = TypedArray<GroupSlot, Entry>()
    /// The latest `activeUntil` of all groups.
    private var lastActiveUntil = Instant.zero
    private var sweepCount = 0
    /// Whether sweeps run about ten times a second, so that each visits only some of the idle groups.
    var isRotating = true

    mutating func add(at now: Instant) { entries.append(Entry(activeUntil: now, dueAt: now)) }

    mutating func markActive(_ slot: GroupSlot, at now: Instant) {
        lastActiveUntil = now + Self.activeSpan
        entries[slot] = Entry(activeUntil: lastActiveUntil, dueAt: now)
    }

    /// Keeps a group active for one visit, which may come after its activity has ended.
    mutating func keepActive(_ slot: GroupSlot, at now: Instant) {
        entries[slot].activeUntil = max(entries[slot].activeUntil, now)
        lastActiveUntil = max(lastActiveUntil, now)
    }

    mutating func wake(_ slot: GroupSlot, by deadline: Instant) {
        entries[slot].dueAt = min(entries[slot].dueAt, deadline)
    }

    mutating func wakeAll(at now: Instant) { for slot in entries.indices { wake(slot, by: now) } }

    func isActive(_ slot: GroupSlot, at now: Instant) -> Bool { entries[slot].activeUntil >= now }

    func isDue(_ slot: GroupSlot, at time: Instant) -> Bool { entries[slot].dueAt <= time }

    func hasActive(at now: Instant) -> Bool { lastActiveUntil >= now }

    func activeSlots(at now: Instant) -> [GroupSlot] {
        hasActive(at: now) ? entries.indices.filter { isActive($0, at: now) } : []
    }

    /// The number of groups that are due at `time`.
    func dueCount(at time: Instant) -> Int { entries.count { $0.dueAt <= time } }

    func dueSlots(at now: Instant) -> [GroupSlot] {
        entries.indices.filter { isActive($0, at: now) || isDue($0, at: now) && hasTurn($0) }
    }

    /// The groups that would be visited now if they did not sleep for at least another second.
    func sleepingSlots(at now: Instant) -> [GroupSlot] {
        entries.indices.filter { hasTurn($0) && !isDue($0, at: now + .seconds(1)) }
    }

    private func hasTurn(_ slot: GroupSlot) -> Bool {
        !isRotating || (slot.offset &+ sweepCount).isMultiple(of: Self.rotation)
    }

    mutating func beginSweep() { sweepCount &+= 1 }

    /// Lets an idle group sleep after the visit that begins, unless a component wakes it.
    mutating func beginVisit(_ slot: GroupSlot, at now: Instant) {
        guard !isActive(slot, at: now) else { return }
        // Groups that fall asleep together wake up at different times.
        let seconds = Self.sleepSeconds + slot.offset / Self.rotation % Self.sleepSeconds
        entries[slot].dueAt = now + .seconds(UInt64(seconds))
    }
}
