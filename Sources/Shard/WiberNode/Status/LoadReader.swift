public import WiberBase
import WiberCluster
import WiberConsumer
import WiberDelivery
import WiberFrontend
import WiberJSON
import WiberJetStream
import WiberMonitoring
import WiberRaft
import WiberReplica
import WiberShardContext
import WiberStorage
import WiberTopic
import WiberTransport

/// The counters of a node's own clients and latencies, since the node started.
public struct NodeLoad: Sendable {
    /// The inclusive upper bounds of the latency buckets, in microseconds.
    ///
    /// One more bucket counts all longer durations.
    public static let latencyBounds = LatencyHistogram.bounds

    /// The monotonic time of the reading.
    public let now: Instant
    /// Cluster time at ``now``.
    public let time: Timestamp
    /// The published and the delivered messages, and the received and the sent bytes.
    public let traffic: [UInt64]
    /// The buckets of the publish, the commit and the fsync latency.
    public let latencies: [[UInt64]]
}

/// The load of one topic or consumer, as its leader sees it.
public struct LeaderLoad: Sendable {
    /// The topic's group, which a later topic of the same name does not share.
    public let group: GroupID
    /// The consumer, or `nil` for the topic itself.
    public let consumer: (name: ByteString, created: Timestamp)?
    /// Changes whenever ``counts`` start again from zero.
    public let epoch: UInt64
    /// A topic's stored and refused messages, or a consumer's acknowledged and unprocessed ones.
    public let counts: [UInt64]
    /// A topic's messages and bytes, or a consumer's pending and unacknowledged messages.
    ///
    /// It is `nil` while a consumer still searches for its pending messages.
    public let levels: (UInt64, UInt64)?
    /// The jobs, if this is the consumer of a queue.
    public fileprivate(set) var jobs: JobLoad?
}

/// The jobs of a queue, as its leader sees them; all times are in microseconds.
public struct JobLoad: Sendable {
    /// The done jobs, the failed attempts, the dead jobs, the started jobs and their total wait.
    public let counts: [UInt64]
    /// The waiting jobs, and the longest wait of a job that has just started.
    public let levels: [UInt64]
}

/// Some of the topics and consumers that a node leads.
public struct LoadSlice: Sendable {
    /// A place in the node's topics and consumers.
    public struct Position: Sendable {
        /// The first place.
        public static let start = Position(slot: 0, consumer: 0)

        var slot: Int
        var consumer: Int
    }

    /// The monotonic time of the readings.
    public let now: Instant
    /// The readings.
    public internal(set) var loads: [LeaderLoad] = []
    /// The start of the next slice, or `nil` after the last.
    public internal(set) var next: Position?
}

/// Takes the readings for the charts, none of which starts a search or a disk read.
public struct LoadReader {
    /// The number of topics and consumers that one slice visits.
    private static let sliceSteps = 512

    private let core: ShardCore

    /// Creates a reader, which must stay on the shard's event loop.
    public init(_ core: ShardCore) { self.core = core }

    /// Cluster time, as of the last turn.
    public var clusterTime: Timestamp { core.shard.clock.estimate }

    /// The group of a topic, or `nil` if there is no such topic.
    public func groupID(ofTopic name: TopicName) -> GroupID? {
        core.replicas.groups.slotOfName[name].map { core.replicas.groups[$0].id }
    }

    /// The names of the current nodes, and whether each has been silent for several seconds.
    public func nodeStates() -> [(name: String, isDead: Bool)] {
        core.transport.peers.present.map {
            ($0.address.name, $0.id != core.shard.selfID && $0.health == .dead)
        }
    }

    /// Reads the node's own counters.
    public func nodeLoad() -> NodeLoad {
        let traffic = core.monitoring.pages.ownTraffic
        return NodeLoad(
            now: core.shard.now,
            time: clusterTime,
            traffic: [traffic.published, traffic.delivered, traffic.received, traffic.sent],
            latencies: [
                core.transport.clients.publishLatency.counts,
                core.replicas.consensus.commitLatency.histogram.counts,
                core.storage.log.syncLatency.counts,
            ]
        )
    }

    /// Reads a bounded number of the topics and consumers that this node leads.
    ///
    /// If consumers are deleted between two slices, one of the others may be left out.
    public func leaderLoads(from start: LoadSlice.Position) -> LoadSlice {
        let now = core.shard.now
        var slice = LoadSlice(now: now)
        slice.next = visit(from: start, stepsPerConsumer: 1) { slot, topic, consumer in
            let group = core.replicas.groups[slot]
            let term = group.raft?.currentTerm.rawValue ?? 0
            let refused = core.cluster.reports.troubles.refusedCount(slot)
            slice.loads.append(
                consumer.map { LeaderLoad(group, $0, term: term, now: now) }
                    ?? LeaderLoad(
                        group: group.id,
                        levels: core.replicas.groups.withTopic(slot) {
                            ($0.liveMessages, $0.countedBytes)
                        },
                        counts: [topic.storedCount, refused],
                        term: term
                    )
            )
        }
        return slice
    }

    /// Explains some of the consumers that this node leads, in the JSON of `CONSUMER.INFO`.
    ///
    /// It leaves out those that have no backlog and have acknowledged every message, and the
    /// consumers of internal topics.
    public func explainedConsumers(
        from start: LoadSlice.Position
    ) -> (consumers: [(topic: TopicName, json: [UInt8])], next: LoadSlice.Position?) {
        var found: [(topic: TopicName, json: [UInt8])] = []
        let next = visit(from: start, stepsPerConsumer: 4) { slot, _, consumer in
            let topic = core.replicas.groups[slot].configuration
            guard let consumer, !topic.isInternal,
                consumer.pendingCount > 0 || consumer.progress.unackedCount > 0
                    || consumer.outcomes().unprocessed > 0
                    || consumer.progress.exhaustedCount > 0
                    || consumer.progress.deadLetterCounts.copied > 0
            else { return }
            let info = consumer.explainedInfo()
            var json = JSONWriter()
            json.object {
                info.writeFields(into: &$0, stream: topic.name, now: clusterTime, explains: true)
            }
            found.append((topic.qualifiedName, json.bytes))
        }
        return (found, next)
    }

    /// Calls `body` for each topic, without a consumer, and then for each of its consumers.
    ///
    /// - Returns: The position at which the steps were used up, or `nil` at the end.
    private func visit(
        from start: LoadSlice.Position,
        stepsPerConsumer: Int,
        _ body: (GroupSlot, TopicConsumers, ConsumerRunner?) -> Void
    ) -> LoadSlice.Position? {
        var steps = 0
        for slot in core.replicas.groups.indices.dropFirst(start.slot) {
            let first = slot.offset == start.slot ? start.consumer : 0
            guard steps < Self.sliceSteps else { return .init(slot: slot.offset, consumer: first) }
            steps += 1
            guard let topic = core.consumers[slot] else { continue }
            if first == 0 { body(slot, topic, nil) }
            guard !topic.positions.isEmpty else { continue }
            // Counting a consumer's pending messages visits the topic's deleted ones.
            let deleted = core.replicas.groups.withTopic(slot) { $0.removalByteCount >> 13 }
            for position in topic.positions.dropFirst(first) {
                guard steps < Self.sliceSteps || position == first else {
                    return .init(slot: slot.offset, consumer: position)
                }
                steps += stepsPerConsumer * (1 + deleted)
                if let consumer = topic.consumer(at: position) { body(slot, topic, consumer) }
            }
        }
        return nil
    }
}

extension LeaderLoad {
    fileprivate init(group: GroupID, levels: (UInt64, UInt64), counts: [UInt64], term: UInt64) {
        (self.group, consumer, epoch, self.counts, self.levels) = (group, nil, term, counts, levels)
    }

    fileprivate init(_ topic: Group, _ runner: ConsumerRunner, term: UInt64, now: Instant) {
        let definition = runner.definition
        group = topic.id
        consumer = (definition.configuration.name, definition.created)
        epoch = term << 32 &+ definition.id
        let outcomes = runner.outcomes()
        counts = [outcomes.acknowledged, outcomes.unprocessed]
        levels =
            runner.scanPosition == nil
            ? (runner.pendingCount, UInt64(runner.progress.unackedCount)) : nil
        guard let (starts, failures) = runner.jobCounts, let waiting = levels?.0 else { return }
        let dead = outcomes.terminated &+ outcomes.givenUp
        jobs = JobLoad(
            counts: [outcomes.acknowledged, failures, dead, starts.count, starts.totalWait],
            levels: [waiting, starts.longestWait(at: now)]
        )
    }
}
