import WiberBase
package import WiberShardContext

/// Measures the time from the append of a chunk of messages to its commit, on the leader.
package struct CommitLatency {
    private struct Append {
        let index: LogIndex
        let time: Instant
    }

    /// The latencies of all groups since startup.
    package internal(set) var histogram = LatencyHistogram()
    /// The uncommitted chunks of each group that this node leads, by the group's slot.
    private var appends = TypedArray<GroupSlot, RingBuffer<Append>>()

    /// Starts timing a chunk that this node appended as the leader.
    mutating func appended(_ index: LogIndex, inGroupAt slot: GroupSlot, at now: Instant) {
        while appends.endIndex <= slot { appends.append(RingBuffer()) }
        appends[slot].append(Append(index: index, time: now))
    }

    /// Records the commit latency of all timed chunks up to and including `index`.
    mutating func committed(through index: LogIndex, inGroupAt slot: GroupSlot, at now: Instant) {
        guard slot < appends.endIndex else { return }
        while let append = appends[slot].first, append.index <= index {
            appends[slot].popFirst()
            histogram.record(now.since(append.time))
        }
    }

    /// Stops timing a group's chunks after a role change, because a new leader may replace them.
    mutating func forgetAppends(inGroupAt slot: GroupSlot) {
        if slot < appends.endIndex { appends[slot].removeAll() }
    }
}
