public import WiberBase
public import WiberJSON
public import WiberPeerProtocol
import WiberSettings

/// A node's view of a topic: one element of the document at `/api/topics`.
public struct TopicStatus: Sendable {
    /// One replica of a topic.
    public struct Replica: Sendable {
        /// The node's ID in the configuration file.
        public var node: String
        /// `leader`, `follower`, `learner` (has no vote yet), or `unknown`.
        public var role: String
        /// The last index at which the replica's log matches the leader's; known on the leader
        /// only.
        public var matchIndex: UInt64?
        /// Whether the replica has all committed entries; known on the leader only.
        public var isCurrent: Bool?
        /// Creates a replica's status.
        public init(node: String, role: String, matchIndex: UInt64?, isCurrent: Bool?) {
            self.node = node
            self.role = role
            self.matchIndex = matchIndex
            self.isCurrent = isCurrent
        }
    }

    /// The topic's settings.
    public var configuration: TopicConfiguration
    /// The ID of the leader's node, if known.
    public var leader: String?
    /// The ID of the node that an operator has chosen as the leader, if any.
    public var preferredLeader: String?
    /// The status of each replica.
    public var replicas: [Replica] = []
    /// The number of replicas that the topic should have; written only if it has fewer.
    public var wantedReplicas = 0
    /// Whether the topic was lost in a recovery of the cluster.
    public var isLost = false
    /// The IDs of the nodes to which the topic is moving; `nil` if it is not moving.
    public var target: [String]?
    /// The leader's term.
    public var term: UInt64 = 0
    /// The last committed entry as of the replicas' positions; `nil` if the answering node has no replica.
    public var commitIndex: UInt64?
    /// The publishes that the leader has refused since its node started.
    public var refused: UInt64 = 0
    /// The first message's sequence.
    public var firstSequence: UInt64 = 1
    /// The last message's sequence; one less than the first if there is none.
    public var lastSequence: UInt64 = 0
    /// The number of messages.
    public var messages: UInt64 = 0
    /// The total size of the message bodies, in bytes.
    public var bytes: UInt64 = 0
    /// The disk space of the answering node's replica, or else of the leader's; `nil` if unknown.
    public var disk: DiskUse?
    /// The number of deleted messages between the first and the last sequence.
    public var removed: UInt64 = 0
    /// The number of message ranges that the answering node has yet to erase from its disk.
    public var erasuresPending: UInt64 = 0
    /// The approximate number of distinct subjects; known only if the topic has a subject index.
    public var subjectCount: UInt64?
    /// The first message's time, if it is known.
    public var firstTime: Timestamp?
    /// The last message's time, if there is one.
    public var lastTime: Timestamp?
    /// The number of the answering node's connections that subscribe to the topic.
    public var subscribers: UInt64 = 0
    /// The number of consumers, as the leader last reported it.
    public var consumers: UInt64 = 0
    /// The progress of the mirror or the sources, as the leader last reported it.
    public var origins: [OriginStatus] = []
    /// The state of the topic's archive, as the leader last reported it.
    public var archive: ArchiveStatus?
    /// Messages per second over the last ten seconds, multiplied by 1,000.
    public var publishRateThousandths: UInt64 = 0

    /// Creates the status of an empty topic.
    public init(configuration: TopicConfiguration) { self.configuration = configuration }

    private func writeQueue(into json: inout JSONWriter) {
        if configuration.isJobQueue, let queue = configuration.stream.queue {
            json.object("queue") { json in
                json.field("key_token", UInt64(queue.keyToken))
                json.field("dead_max_age_ms", queue.deadMaxAge / 1_000_000)
                json.field("expire_after_ms", queue.expireAfter / 1_000_000)
                json.field("ids", queue.usesUUIDs ? "uuid" : "publisher")
                json.field("dedup_scope", queue.dedupScope.rawValue)
                json.field("delay_ms", queue.delay / 1_000_000)
                if let wait = queue.pollWait { json.field("poll_wait_ms", wait / 1_000_000) }
                if let name = queue.deadQueue { json.field("dead_queue", name) }
                if let names = queue.deadSources {
                    json.array("dead_sources", names) { $0.string($1) }
                }
                if queue.history > 0 { json.field("history", UInt64(queue.history)) }
                guard queue.isFIFO else { return }
                json.field("fifo", true)
                json.field("dedup_content", queue.deduplicatesContent)
                json.field("throughput_limit", queue.throughputLimit.rawValue)
            }
        }
        if JobReader(configuration)?.queue.usesUUIDs == true {
            json.field("may_move_jobs", true)
        }
    }

    /// Writes the topic as a value.
    public func write(into json: inout JSONWriter) {
        json.object { json in
            json.field("name", configuration.name)
            if !configuration.account.isGlobal {
                json.field("account", configuration.account.description)
            }
            TopicSetting.report(configuration, general: true, into: &json)
            json.field("leader", leader)
            if let preferredLeader { json.field("preferred_leader", preferredLeader) }
            json.array("replicas", replicas) { json, replica in
                json.object { json in
                    json.field("node", replica.node)
                    json.field("role", replica.role)
                    json.field("match_index", replica.matchIndex)
                    json.field("current", replica.isCurrent ?? false)
                }
            }
            if wantedReplicas > configuration.replicas {
                json.field("wanted_replicas", UInt64(wantedReplicas))
            }
            json.field("kind", configuration.kind.rawValue)
            if isLost { json.field("lost", true) }
            if configuration.isRestoring { json.field("restoring", true) }
            if configuration.isInternal { json.field("internal", true) }
            if let owner = configuration.owner { json.field("part_of", owner) }
            writeQueue(into: &json)
            writeInertness(into: &json)
            if configuration.isSupervised { json.field("supervised", true) }
            if !configuration.borrowed.folders.isEmpty {
                json.field("borrowed_before", configuration.borrowed.end.rawValue)
            }
            if let backup = configuration.restoredFrom {
                json.field("restored_from", backup.description)
            }
            if let target { json.array("moving_to", target) { $0.string($1) } }
            json.field("term", term)
            json.field("commit_index", commitIndex)
            json.field("first_sequence", firstSequence)
            json.field("last_sequence", lastSequence)
            json.field("messages", messages)
            json.field("bytes", bytes)
            if let disk { json.object("disk") { Self.write(disk, into: &$0) } }
            json.field("removed", removed)
            if refused > 0 { json.field("refused", refused) }
            if erasuresPending > 0 { json.field("erasures_pending", erasuresPending) }
            if let subjectCount { json.field("subject_count", subjectCount) }
            json.field("first_time", firstTime?.rfc3339)
            json.field("last_time", lastTime?.rfc3339)
            json.field("subscribers", subscribers)
            json.field("consumers", consumers)
            json.field("publish_rate", thousandths: publishRateThousandths)
            if configuration.stream.isSealed { json.field("sealed", true) }
            TopicSetting.report(configuration, general: false, into: &json)
            writeCopying(into: &json)
            if let archive { json.object("tiering") { Self.write(archive, into: &$0) } }
        }
    }

    private static func write(_ disk: DiskUse, into json: inout JSONWriter) {
        json.field("total_bytes", disk.total)
        json.field("message_bytes", disk.messages)
        json.field("id_bytes", disk.ids)
        json.field("consumer_bytes", disk.consumers)
        json.field("index_bytes", disk.index)
        json.field("reclaimable_bytes", disk.reclaimable)
    }

    private static func write(_ archive: ArchiveStatus, into json: inout JSONWriter) {
        func last(before end: Sequence) -> UInt64 { max(1, end.rawValue) - 1 }
        json.field("state", archive.health.rawValue)
        json.field("local_bytes", archive.localBytes)
        json.field("archived_bytes", archive.bytes)
        json.field("objects", UInt64(clamping: archive.objects))
        json.field("archived_sequence", last(before: archive.end))
        json.field("restorable_sequence", archive.restorableEnd.map(last))
        json.field("backlog_messages", archive.backlogMessages)
        json.field("backlog_bytes", archive.backlogBytes)
        json.field("lag_ms", archive.lag.nanoseconds / 1_000_000)
        json.field("error", archive.failure)
    }
}
