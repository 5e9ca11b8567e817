package import WiberBase

/// The state of a topic: the reply to `STATS`, or one element of `/api/topics`.
package struct TopicReport: JSONReply {
    /// One replica of the topic.
    package struct Replica: JSONReply {
        package let node, role: String
        /// The end of its log; `nil` before the leader has reported it.
        package let matchIndex: Int?
        /// Whether it has all committed messages.
        package let current: Bool
    }

    /// The state of a topic's archive, as the leader last reported it.
    package struct Tiering: JSONReply {
        /// `ok`, `behind` or `failing`.
        package let state: String
        package let localBytes, archivedBytes, objects, backlogMessages, backlogBytes, lagMs: UInt64
        /// The last sequence that a restore from the archive has; `nil` if it is unknown.
        package let restorableSequence: UInt64?
        /// The reason why uploads fail.
        package let error: String?
    }

    /// The origin of a mirror or a source.
    package struct Origin: Decodable, Sendable {
        /// The remote or the domain, if the origin is in another cluster.
        package let remote: String?
    }

    package let name: String
    /// `nil` for the global account.
    package let account: String?

    /// The subjects that the topic captures, possibly with wildcards.
    package let subjects: [String]
    package let leader: String?
    package let replicas: [Replica]
    /// The number of replicas that the topic should have, or `nil` if it has that many.
    package let wantedReplicas: Int?
    /// The nodes that the topic is moving to, or `nil` if it is not moving.
    package let movingTo: [String]?
    /// Each is `nil` unless it applies.
    package let restoring, lost, copyingStopped, `internal`, supervised: Bool?
    /// The topic whose delayed messages this one holds.
    package let partOf: String?
    /// The remote that has the origin, if this is a standby topic; empty in other inert topics.
    package let standbyOf: String?
    /// `standby`, `closed`, `parked` or `saved` if the topic is inert, and the remedy.
    package let inert, inertReason: String?
    /// The things that a parked or saved topic does once it is active; `nil` for any other topic.
    package let onActivation: [String]?
    /// The sequence before which a restore has left the messages in another topic's objects.
    package let borrowedBefore: UInt64?
    /// The ID of the backup from which the topic was restored.
    package let restoredFrom: String?
    /// A replica that lags reports older values.
    package let firstSequence, lastSequence, messages, bytes: UInt64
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

    /// Whether the topic stores a message that a NATS client publishes to `subject`.
    package func captures(_ subject: String) -> Bool {
        subjects.contains { SubjectFilter($0)?.matches(subject) == true }
    }
}
