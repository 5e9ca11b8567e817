/// An operator's request about the MQTT sessions of an account.
public enum MQTTCommand: Equatable, Sendable {
    /// Lists at most `limit` sessions whose client IDs start with `prefix`.
    ///
    /// `from` is 1, or the `next` of the previous page.
    case listSessions(prefix: [UInt8], from: UInt64, limit: Int, isOfflineOnly: Bool = false)
    /// Ends the session with this ID, which is the one in the list.
    case removeSession(id: String)
}
