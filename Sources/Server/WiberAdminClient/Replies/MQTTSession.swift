import Foundation

/// One MQTT session, as `/api/mqtt/sessions` lists it.
package struct MQTTSession: Codable, Sendable {
    /// The ID with which the session is removed.
    package let id: String
    package let clientID: String
    /// `nil` without authentication.
    package let user: String?
    package let connected, persistent, will: Bool
    /// The node that has the connection, or had the last one.
    package let node: String
    /// `nil` unless the session is persistent.
    package let subscriptions: UInt64?
    /// `nil` if the session never expires.
    package let expirySeconds: UInt64?
    /// RFC 3339 times, which only a session without a connection has.
    package let disconnectedAt, expiresAt: String?
    /// The consumer of the topic `$MQTT_msgs` that queues the session's messages.
    package let consumer: String?
    /// The messages that wait for the client, and those that `max_queued_bytes` has dropped.
    ///
    /// They are `nil` without a consumer, or if its leader has not answered.
    package let queued, dropped: UInt64?

    private enum CodingKeys: String, CodingKey {
        case id, user, connected, persistent, will, node, subscriptions, consumer, queued, dropped
        case clientID = "client_id"
        case expirySeconds = "expiry_seconds"
        case disconnectedAt = "disconnected_at"
        case expiresAt = "expires_at"
    }
}

extension ManagementClient {
    private struct SessionPage: JSONReply {
        static var keys: JSONDecoder.KeyDecodingStrategy { .useDefaultKeys }

        let sessions: [MQTTSession]
        let next: UInt64?
    }

    /// Returns all sessions whose client IDs start with `prefix`, sorted by client ID and user.
    ///
    /// - Throws: ``ClientError``
    package func mqttSessions(prefix: String) async throws -> [MQTTSession] {
        // A session that changes meanwhile appears again on a later page.
        var sessions: [String: MQTTSession] = [:]
        var next: UInt64? = 1
        while let start = next {
            let page = try SessionPage(
                json: await read(
                    "/api/mqtt/sessions?limit=500&from=\(start)&prefix=\(prefix.inURL)"
                )
            )
            for session in page.sessions { sessions[session.id] = session }
            next = page.next
        }
        return sessions.values.sorted {
            ($0.clientID, $0.user ?? "") < ($1.clientID, $1.user ?? "")
        }
    }
}
