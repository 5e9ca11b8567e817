import WiberBase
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
    private static let names: [ByteString] = ["$MQTT_msgs", "$MQTT_rmsgs", "$MQTT_sessions"]
    /// The time in which a repeated publish with QoS 2 is recognized after a node's failure.
    private static let duplicateWindow = Instant.Span.seconds(3_600)

    private var position: Int { self == .messages ? 0 : self == .retained ? 1 : 2 }

    var name: ByteString { Self.names[position] }
    /// The start of the topic's subjects.
    var prefix: [UInt8] { Self.prefixes[position] }

    /// Whether a subject or a pattern is one of those that MQTT clients must not use.
    static func isOwn(_ subject: [UInt8]) -> Bool {
        subject.prefix { $0 != UInt8(ascii: ".") }.elementsEqual("$MQTT".utf8)
    }

    /// The request that creates the topic.
    func configuration(replicas: Int) -> [UInt8] {
        var json = JSONWriter()
        json.object { json in
            json.field("name", name)
            json.array("subjects", [ByteString(bytes: prefix + ">".utf8)]) { $0.string($1) }
            json.field("num_replicas", UInt64(clamping: replicas))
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
            json.field("allow_msg_ttl", true)
        }
        return json.bytes
    }
}
