public import WiberBase

/// The logs of all groups: their entries in memory, and the layout of their segments.
///
/// Other targets can only read them. ``LogWriter``, ``SegmentWriter`` and ``SegmentMaintenance``
/// make the changes.
public final class GroupLogs {
    /// Cumulative counts since the store was opened.
    public internal(set) var counters = LogStatistics()
    package let options: LogOptions
    var groups = TypedArray<LogSlot, GroupLog>()
    var slots: [GroupID: LogSlot] = [:]
    var due: [LogSlot] = []
    var removed = RemovedSlots()
    var unflushedBytes = 0
    /// The groups that have appended a large chunk, and may not have flushed it yet.
    var largeSlots: [LogSlot] = []
    var retainedBytes = 0
    var retained = RingBuffer<(slot: LogSlot, through: LogIndex)>()

    init(options: LogOptions) { self.options = options }

    /// Whether the group is registered and has not been removed.
    public func isRegistered(_ group: GroupID) -> Bool {
        slots[group].map { groups[$0].removal == nil } ?? false
    }

    /// Whether unflushed entries exceed the memory budget, so that publishers must slow down.
    public var isOverBudget: Bool { unflushedBytes > options.memoryBudget }

    /// Whether unflushed entries exceed four budgets, so that even a group's replication must pause.
    public func isOverrun(_ group: GroupID) -> Bool {
        guard unflushedBytes > 4 * options.memoryBudget, let slot = slots[group] else {
            return false
        }
        return backlog(seenBy: slot) > 4 * options.memoryBudget
    }

    /// Whether the memory budget is exhausted and this group has used up its share of it.
    ///
    /// A group that cannot commit therefore blocks only its own publishers. The total stays below
    /// twice the budget plus one chunk per group.
    public func mustWait(_ group: GroupID) -> Bool {
        guard isOverBudget, let slot = slots[group] else { return false }
        // Startup rewrites all unflushed entries as one batch, whose size is limited.
        guard unflushedBytes <= 16 * options.memoryBudget else { return true }
        let share = options.memoryBudget / max(1, groups.count - removed.count)
        return groups[slot].unflushedBytes >= share && backlog(seenBy: slot) > options.memoryBudget
    }

    /// The unflushed bytes that slow a group down.
    ///
    /// One large chunk can fill the budget, so such chunks slow only the groups that have one.
    private func backlog(seenBy slot: LogSlot) -> Int {
        guard !largeSlots.contains(slot) else { return unflushedBytes }
        return largeSlots.reduce(unflushedBytes) { $0 - groups[$1].unflushedBytes }
    }

    /// The limit on one group's uncommitted entries, in bytes.
    public var uncommittedBytesMax: Int { options.memoryBudget / 4 }

    /// The size of the entries that segments have yet to take, in bytes.
    public var backlogBytes: Int { unflushedBytes }

    func known(_ group: GroupID) -> LogSlot {
        guard let slot = slots[group] else { fatalError("group \(group) is not registered") }
        return slot
    }

    func noteFlushable(_ slot: LogSlot) {
        if groups[slot].flushableBytes >= options.flushThreshold { addDue(slot) }
    }

    func addDue(_ slot: LogSlot) {
        guard !groups[slot].isDue else { return }
        groups[slot].isDue = true
        due.append(slot)
    }

    func evict() {
        if !largeSlots.isEmpty {
            largeSlots = largeSlots.filter { groups[$0].unflushedBytes > MessageSize.large }
        }
        // The list also has the flushes of trimmed and removed logs, which retain no bytes.
        while max(retainedBytes, retained.count * 64) > options.retainedBytes {
            guard let (slot, through) = retained.popFirst() else { break }
            retainedBytes -= groups[slot].evict(through: through)
        }
    }

    /// The groups that are registered and have not been removed, in ascending order.
    public var registeredGroups: [GroupID] { slots.keys.filter(isRegistered).sorted() }

    /// The groups whose log was removed, and whose files may still exist.
    public var removedGroups: [GroupID] {
        groups.filter { $0.removal == .marked }.map(\.id).sorted()
    }

    /// The index of the last applied meta entry that added or removed this replica.
    public func placement(of group: GroupID) -> LogIndex {
        slots[group].map { groups[$0].record.since } ?? .zero
    }

    /// Whether the removal of a replica has started or finished.
    public func isRemoved(_ group: GroupID) -> Bool {
        slots[group].map { groups[$0].removal != nil } ?? false
    }

    /// Whether the group is out of service until ``LogCompletion/installed(_:through:)``.
    public func isInstalling(_ group: GroupID) -> Bool {
        slots[group].map { groups[$0].install != nil } ?? false
    }
}
