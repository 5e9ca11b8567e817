import WiberBase
import WiberDelivery
import WiberJSON

/// The topics in which an account keeps the state of MQTT.
enum MQTTTopic: CaseIterable {
    /// The messages with QoS 1 or 2, until every session that subscribes to them has them.
    case messages
    /// The retained message of each subject.
    case retained
    /// The sessions, the members of shared subscriptions, and the heartbeats of nodes.
    case sessions

    private static let prefixes = ["$MQTT.msgs.", "$MQTT.rmsgs.", "$MQTT.sessions."].map {
        Array($0.utf8)
    }
    private static let names = ["msgs", "rmsgs", "sessions"].map { TopicKind.mqtt.topic($0) }
    /// The time in which a repeated publish with QoS 2 is recognized after a node's failure.
    private static let duplicateWindow = Instant.Span.seconds(3_600)

    private var position: Int { self == .messages ? 0 : self == .retained ? 1 : 2 }

    var name: ByteString { Self.names[position] }
    /// The start of the topic's subjects.
    var prefix: [UInt8] { Self.prefixes[position] }

    /// Whether a subject or a pattern is one of those that MQTT clients must not use.
    static func isOwn(_ subject: some Collection<UInt8>) -> Bool {
        subject.first == UInt8(ascii: "$")
            && subject.prefix { $0 != UInt8(ascii: ".") }.elementsEqual("$MQTT".utf8)
    }

    /// The request that creates the topic; without `replicas`, it gains some when the cluster grows.
    func configuration(replicas: Int?, backlogLimit: ByteString) -> [UInt8] {
        var json = JSONWriter()
        json.object { json in
            json.field("name", name)
            json.array("subjects", [ByteString(bytes: prefix + ">".utf8)]) { $0.string($1) }
            json.field("num_replicas", replicas.map { UInt64(clamping: $0) } ?? 0)
            json.object("metadata") { json in
                if replicas == nil { json.field("wiber.replicas", "default") }
                if self == .messages { json.field(BacklogLimit.metadataKey.text, backlogLimit) }
            }
            json.field("allow_msg_ttl", true)
            guard self != .messages else {
                json.field("description", "MQTT messages that sessions have not acknowledged")
                json.field("retention", "interest")
                return json.field("duplicate_window", Self.duplicateWindow.nanoseconds)
            }
            json.field(
                "description",
                self == .retained ? "Retained MQTT messages" : "MQTT sessions"
            )
            json.field("max_msgs_per_subject", UInt64(1))
            json.field("allow_direct", true)
        }
        return json.bytes
    }

    /// Returns the settings with the features that MQTT needs, or `nil` if they have them all.
    func completing(_ topic: TopicConfiguration, backlogLimit: ByteString) -> TopicConfiguration? {
        var completed = topic
        completed.allowsTimeToLive = true
        if self == .messages {
            completed.stream.metadata[BacklogLimit.metadataKey] = backlogLimit
        } else {
            completed.stream.allowsDirectGet = true
        }
        return completed == topic ? nil : completed
    }

    /// Returns the reason why a topic with this name would lose or change the state of MQTT, if any.
    ///
    /// An operator may limit the age and the size of queued and of retained messages.
    func problem(with topic: TopicConfiguration) -> String? {
        let (stream, subjects) = (topic.stream, ByteString(bytes: prefix + ">".utf8))
        let perSubject: UInt64? = self == .messages ? nil : 1
        let policy: TopicConfiguration.RetentionPolicy = self == .messages ? .interest : .limits
        let isExpiring = !topic.retention.isUnlimited || topic.timeToLiveDefault != nil
        let problems: [(isPresent: Bool, text: String)] = [
            (topic.subjects != [subjects], "its only subject must be \(subjects)"),
            (stream.copying.hasOrigins, "it is a mirror or has sources"),
            (stream.copying.transform != nil, "it transforms subjects"),
            (stream.isSealed, "it is sealed"), (stream.isCounter, "it has counters"),
            (stream.retentionPolicy != policy, "its retention must be \(policy.name)"),
            (topic.dedupKey != .id, "it must deduplicate by message ID"),
            (topic.deleteAfterIdle != nil, "it is deleted when it is idle"),
            (stream.deleteMarkerTimeToLive > 0, "it has delete markers"),
            (stream.consumerInactiveThreshold > 0, "it deletes inactive consumers"),
            (
                topic.retention.maxPerSubject != perSubject || stream.discardsNewPerSubject,
                self == .messages
                    ? "it limits the messages of each subject"
                    : "it must keep the newest message of each subject, and no other"
            ),
            (self == .sessions && isExpiring, "its limits would delete sessions"),
        ]
        return problems.first(where: \.isPresent)?.text
    }
}
