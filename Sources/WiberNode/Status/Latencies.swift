import WiberBase
import WiberWire

/// The latency histograms of a shard.
///
/// The shard only records them. No decision depends on them.
struct Latencies {
    private struct Append {
        let index: LogIndex
        let time: Instant
    }

    /// From a publish's arrival at this node to its acknowledgement, for each message.
    ///
    /// Pipelined publishes that share one reply slot are all timed from the first one's arrival.
    var publish = LatencyHistogram()
    /// From the append of a chunk of messages to its commit, on the leader.
    private(set) var commit = LatencyHistogram()
    /// The write and the `fdatasync` of one batch of the write-ahead log.
    var fsync = LatencyHistogram()
    /// The uncommitted chunks of each group that this node leads, by the group's slot.
    private var appends: [RingBuffer<Append>] = []

    /// Starts timing a chunk that this node appended as the leader.
    mutating func appended(_ index: LogIndex, inGroupAt slot: Int, at now: Instant) {
        while appends.count <= slot { appends.append(RingBuffer()) }
        appends[slot].append(Append(index: index, time: now))
    }

    /// Records the commit latency of all timed chunks up to and including `index`.
    mutating func committed(through index: LogIndex, inGroupAt slot: Int, at now: Instant) {
        guard slot < appends.count else { return }
        while let append = appends[slot].first, append.index <= index {
            appends[slot].popFirst()
            commit.record(now.since(append.time))
        }
    }

    /// Stops timing a group's chunks after a role change, because a new leader may replace them.
    mutating func forgetAppends(inGroupAt slot: Int) {
        if slot < appends.count { appends[slot].removeAll() }
    }

    var metrics: [Metric] {
        publish.metrics(
            name: "wiber_publish_latency_seconds",
            help: "Time from a publish's arrival at this node to its acknowledgement."
        )
            + commit.metrics(
                name: "wiber_commit_latency_seconds",
                help: "Time from the append of a log entry to its commit, on the leader."
            )
            + fsync.metrics(
                name: "wiber_fsync_latency_seconds",
                help: "Time to write and sync one batch of the write-ahead log."
            )
    }

    /// Writes one field for each histogram.
    func write(into json: inout JSONWriter) {
        json.object("publish", publish.write)
        json.object("commit", commit.write)
        json.object("fsync", fsync.write)
    }
}
