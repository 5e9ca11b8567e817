import WiberBase

extension JetStreamSubject {
    /// Whether the request can start, stop, promote or disturb the account's standby.
    package var controlsStandby: Bool {
        guard endpoint.isAdministrative else { return false }
        return endpoint == .standbyChange
            || ByteString(bytes: stream) == TopicConfiguration.supervisorName
    }
}
