/// One MQTT session, as `/api/mqtt/sessions` lists it.
package struct MQTTSession: Document {
    /// The ID with which the session is removed.
    package let id: String
    package let clientId: String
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
}

/// One page of the MQTT sessions.
package struct MQTTSessionPage: Document {
    package let sessions: [MQTTSession]
    package let total: UInt64
    /// The value of `from` for the next page, if there is one.
    package let next: UInt64?
}
