package import WiberBase
package import WiberJSON

/// The state of a topic: the reply to `STATS`, or one element of `/api/topics`.
///
/// The object also has the fields of `TopicSetting.all`, which are read through that table.
package struct TopicReport: Document {
    /// One replica of the topic.
    package struct Replica: Document {
        package let node, role: String
        /// The end of its log; `nil` before the leader has reported it.
        @Nullable package var matchIndex: Int?
        /// Whether it has all committed messages.
        package let current: Bool
    }

    /// The disk space of one replica, of which the other five sizes add up to the total.
    package struct Disk: Document {
        package let totalBytes, messageBytes, idBytes, consumerBytes, indexBytes: UInt64
        /// The deleted messages and outdated records, which the topic frees by itself.
        package let reclaimableBytes: UInt64
    }

    /// The state of a topic's archive, as the leader last reported it.
    package struct Tiering: Document {
        /// `ok`, `behind` or `failing`.
        package let state: String
        package let localBytes, archivedBytes, objects, backlogMessages, backlogBytes, lagMs: UInt64
        /// The last sequence in the archive.
        package let archivedSequence: UInt64
        /// The last sequence that a restore from the archive has; `nil` if it is unknown.
        @Nullable package var restorableSequence: UInt64?
        /// The reason why uploads fail.
        @Nullable package var error: String?
    }

    /// A filter or a transform of subjects, of which each part may be empty.
    package struct Rule: Document {
        package let source, destination: String
    }

    /// The origin of a mirror or a source.
    package struct Origin: Document {
        /// `mirror` or `source`.
        package let kind: String
        package let name: String
        /// The remote or the domain, if the origin is in another cluster.
        package let remote: String?
        /// Each is `nil` unless it was set.
        package let api, deliver, startTime, consumer: String?
        package let consume: Bool?
        package let startSequence: UInt64?
        package let rules: [Rule]
        package let sequence, lag: UInt64
        @Nullable package var lastContact: String?
        @Nullable package var error: String?
    }

    package let name: String
    /// The use of the topic, such as a bucket.
    package let kind: String
    /// `nil` for the global account.
    package let account: String?

    /// The subjects that the topic captures, possibly with wildcards.
    package let subjects: [String]
    @Nullable package var leader: String?
    /// The node that an operator has chosen as the leader, or `nil`.
    package let preferredLeader: String?
    package let replicas: [Replica]
    /// The number of replicas that the topic should have, or `nil` if it has that many.
    package let wantedReplicas: Int?
    /// The nodes that the topic is moving to, or `nil` if it is not moving.
    package let movingTo: [String]?
    /// Each is `nil` unless it applies.
    package let restoring, lost, copyingStopped, `internal`, supervised, sealed: Bool?
    /// The topic whose delayed messages this one holds.
    package let partOf: String?
    /// `nil` unless the topic is an active job queue.
    package let queue: TopicQueueSettings?
    /// `nil` unless the topic is a job queue with UUIDs, or its standby, so that a backup needs a hold.
    package let mayMoveJobs: Bool?
    /// The remote that has the origin, if this is a standby topic.
    package let standbyOf: String?
    /// `standby`, `closed`, `parked` or `saved` if the topic is inert, and the remedy.
    package let inert, inertReason: String?
    /// The things that a parked or saved topic does once it is active; `nil` for any other topic.
    package let onActivation: [String]?
    /// Whether an activation can delete the messages of a parked or saved topic.
    package let activationDeletes: Bool?
    /// The settings that a parked or saved topic has once it is active.
    package let activeSettings: JSONObject?
    /// The sequence before which a restore has left the messages in another topic's objects.
    package let borrowedBefore: UInt64?
    /// The ID of the backup from which the topic was restored.
    package let restoredFrom: String?
    /// A replica that lags reports older values.
    package let firstSequence, lastSequence, messages, bytes: UInt64
    /// The answering node's replica, or else the leader's; `nil` before the leader's first report.
    package let disk: Disk?
    package let term, removed, subscribers, consumers: UInt64
    @Nullable package var commitIndex: UInt64?
    @Nullable package var firstTime: String?
    @Nullable package var lastTime: String?
    /// Each is `nil` if it is zero or unknown.
    package let refused, erasuresPending, subjectCount: UInt64?
    package let publishRate: Double
    /// `nil` unless the topic uses the archive.
    package let tiering: Tiering?
    /// The origins of a mirror or of sources.
    package let origins: [Origin]?

    /// The topic's identity in the cluster, which prints as `account/name`.
    package var qualifiedName: TopicName {
        TopicName(name, in: account.flatMap { AccountName($0) } ?? .global)
    }

    /// Whether the topic makes its account follow a primary cluster.
    package var isSupervisor: Bool {
        `internal` == true && name == TopicConfiguration.supervisorName.text
    }

    /// The end of the longest log among the replicas.
    package var endIndex: Int { replicas.compactMap(\.matchIndex).max() ?? 0 }
}
