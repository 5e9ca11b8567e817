import WiberBase
import WiberJSON
import WiberJetStream
import WiberShardContext

/// Finds out whether an account's devices get acknowledgements for messages that nobody receives.
///
/// MQTT requires those acknowledgements. Only the leader of the topic for messages knows the
/// filters of the sessions without a connection, so the node asks it about a sample of the subjects.
final class DroppedPublishes {
    /// The shortest time between two questions to the leader.
    private static let pause = Instant.Span.seconds(3)
    /// The time for which a dropped message is reported.
    private static let memory = Instant.Span.seconds(86_400)

    private let store: MQTTStore
    /// The last subject without a topic and a connected subscriber, until the leader is asked.
    private var suspect: [UInt8]?
    private var nextQuestion = Instant.zero
    private var dropped: (subject: [UInt8], time: Instant)?

    init(_ store: MQTTStore) { self.store = store }

    private var now: Instant { store.context.shard.now }

    /// The subject and the age of the last message that is known to have been dropped.
    var last: (subject: [UInt8], age: Instant.Span)? {
        guard let dropped, now < dropped.time + Self.memory else { return nil }
        return (dropped.subject, now.since(dropped.time))
    }

    /// Notes a message with QoS 1 or 2, which `isHeard` if it has a topic or a connected subscriber.
    func note(_ subject: [UInt8], isHeard: Bool) {
        guard isHeard else {
            suspect = subject
            return
        }
        if suspect == subject { suspect = nil }
        if dropped?.subject == subject { dropped = nil }
    }

    func sweep() {
        guard nextQuestion <= now, let subject = suspect.take() else { return }
        nextQuestion = .distantFuture
        var json = JSONWriter()
        json.object { json in
            json.field("wiber_subject", ByteString(bytes: MQTTTopic.messages.prefix + subject))
            json.field("wiber_limit", UInt64(1))
        }
        let endpoint = Endpoint.consumerNames.path(MQTTTopic.messages.name)
        store.call(endpoint, json.bytes, until: now) { [self] result in
            nextQuestion = now + Self.pause
            guard let total = (try? result.get()).flatMap({ JSONObject($0) })?.number("total")
            else {
                return
            }
            if total == 0 {
                dropped = (subject, now)
            } else if dropped?.subject == subject {
                dropped = nil
            }
        }
    }
}
