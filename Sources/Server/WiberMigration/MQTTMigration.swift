import Foundation
import WiberBase
import WiberClient
import WiberJSON
import WiberJetStream
import WiberRemote

/// The streams in which the origin keeps the state of MQTT, none of which moves as it is.
///
/// Wiber has topics with two of the same names, and other contents. It gets the retained messages.
package struct MQTTMigration {
    static let prefix = TopicKind.mqtt.namePrefix
    private static let retained = TopicKind.mqtt.topic("rmsgs").text
    private static let publishesAtOnce = 256

    private let origin: JetStream
    private let streams: [String]
    /// The number of sessions that outlive their connection.
    package private(set) var sessionCount = 0

    /// Looks at those of the streams that belong to MQTT, or returns `nil` if there are none.
    init?(among names: [String], on origin: JetStream) async throws {
        (self.origin, streams) = (origin, names.filter { $0.hasPrefix(Self.prefix) })
        guard !streams.isEmpty else { return nil }
        if streams.contains(TopicKind.mqtt.topic("sessions").text) {
            // The origin is Wiber, where each session with queued messages is a consumer.
            let state = try await origin.describe(stream: TopicKind.mqtt.topic("msgs").text)?
                .object("state")
            sessionCount = Int(clamping: state?.number("consumer_count") ?? 0)
        } else if streams.contains(TopicKind.mqtt.topic("sess").text) {
            var records = try await cursor(of: TopicKind.mqtt.topic("sess").text)
            while let record = try await records.next() {
                if JSONObject(record.payload)?.flag("clean") != true { sessionCount += 1 }
            }
        }
    }

    /// The sentences that say what happens to the streams.
    package var notes: [String] {
        let skipped = streams.filter { $0 != Self.retained }
        return
            (streams.contains(Self.retained)
            ? ["Retained messages are converted at the cut-over."] : [])
            + (skipped.isEmpty
                ? [] : ["The streams \(skipped.joined(separator: ", ")) are skipped."])
    }

    /// The sentence about the sessions that are left behind, if there are any.
    package var loss: String? {
        guard sessionCount > 0 else { return nil }
        return "\(CountText(sessionCount, "persistent session")) cannot move. Their devices must"
            + " subscribe again, and lose their queued messages."
    }

    private func cursor(of name: String) async throws -> StreamCursor {
        let state = try await StreamCursor.retrying(RemoteStream(name, on: origin).state)
        return StreamCursor(name, on: origin, state, end: state.end)
    }

    /// Stores the retained messages, except where a device has retained one here, and counts them.
    func convertRetained(into target: JetStream) async throws -> Int? {
        guard streams.contains(Self.retained) else { return nil }
        if try await target.describe(stream: Self.retained) == nil {
            let settings = """
                {"name":"\(Self.retained)","description":"Retained MQTT messages",\
                "subjects":["$MQTT.rmsgs.>"],"metadata":{"wiber.replicas":"default"},\
                "max_msgs_per_subject":1,"allow_direct":true,"allow_msg_ttl":true}
                """
            try await target.ask(
                Endpoint.streamCreate.path(Self.retained),
                JSONObject(Array(settings.utf8)) ?? JSONObject()
            )
        }
        var (messages, count) = (try await cursor(of: Self.retained), 0)
        try await withThrowingTaskGroup(of: Void.self) { group in
            while let message = try await messages.next() {
                guard let (headers, payload) = Self.converted(message) else { continue }
                count += 1
                if count > Self.publishesAtOnce { try await group.next() }
                let subject = String(decoding: message.subject, as: UTF8.self)
                group.addTask { try await Self.store(subject, headers, payload, in: target) }
            }
            try await group.waitForAll()
        }
        return count
    }

    /// Returns the headers and the payload, or `nil` if the message has been cleared.
    private static func converted(_ message: RemoteMessage) -> (Headers, [UInt8])? {
        let given = Headers(block: message.headers)
        var (flags, payload) = (given[Header.mqttFlags.description], message.payload)
        if given.isEmpty, let record = JSONObject(message.payload) {
            // nats-server 2.10 may have stored JSON.
            flags = String(record.number("flags") ?? 0, radix: 16)
            payload = Array(record.text("msg").flatMap { Data(base64Encoded: $0) } ?? Data())
        }
        guard !payload.isEmpty, flags?.hasPrefix("-") != true else { return nil }
        return (flags.map { [Header.mqttFlags.description: $0] } ?? given, payload)
    }

    private static func store(
        _ subject: String,
        _ given: Headers,
        _ payload: [UInt8],
        in target: JetStream
    ) async throws {
        var headers = given
        headers[Header.expectedSubjectSequence.description] = "0"
        try await StreamCursor.retrying { [headers] in
            let reply = try await target.client.request(subject, Payload(payload), headers: headers)
            guard let error = APIError(response: reply.payload.bytes), error.code != 10_071 else {
                return
            }
            throw WiberError(response: reply.payload.bytes, to: subject)
        }
    }
}
