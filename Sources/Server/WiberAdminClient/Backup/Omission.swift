/// Something that a tool cannot carry, and leaves behind only if the user names it in `--without`.
package enum Omission: String, CaseIterable, Sendable {
    case delayedMessages = "delayed-messages"
    case messageIDs = "message-ids"
    case mqttSessions = "mqtt-sessions"
    case placement
    case unavailableTopics = "unavailable-topics"
    case users

    /// The sentence that ends a refusal.
    package var advice: String { "To go on anyway, add `--without \(rawValue)`." }
}
