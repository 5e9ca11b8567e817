import WiberFrontend
import WiberMQTT

extension MQTTError {
    /// The error for a connection that the frontend closes; `nil` if the client has closed it.
    init?(_ notice: CloseNotice, isConnected: Bool) {
        let reason: ReasonCode
        switch notice.reason {
        case .clientClosed: return nil
        case .pendingBytes, .writeDeadline, .clientMemory, .connections, .accountConnections,
            .subscriptions:
            reason = .quotaExceeded
        case .kicked: reason = isConnected ? .administrativeAction : .serverUnavailable
        case .stale: reason = isConnected ? .keepAliveTimeout : .serverUnavailable
        case .parseError: reason = .malformedPacket
        case .protocolViolation, .clientProtocol, .wrongPort, .duplicateLeaf, .sameCluster:
            reason = .protocolError
        case .payload, .controlLine: reason = .packetTooLarge
        case .authentication: reason = isConnected ? .notAuthorized : .badCredentials
        case .expired, .revoked: reason = .notAuthorized
        case .lameDuck: reason = isConnected ? .shuttingDown : .serverUnavailable
        case .takenOver: reason = isConnected ? .sessionTakenOver : .serverBusy
        case .authenticationTimeout, .unavailable:
            reason = isConnected ? .serverBusy : .serverUnavailable
        }
        // The sentences of the text protocol would tell the client to send AUTH.
        self.init(
            reason,
            notice.reason == .authentication
                ? "The user name or the password is wrong, or no longer valid." : notice.text
        )
    }

    /// The reason for the log and the monitoring pages.
    var closeReason: CloseReason {
        let reasons: [ReasonCode: CloseReason] = [
            .malformedPacket: .parseError, .unsupportedVersion: .clientProtocol,
            .packetTooLarge: .payload,
            .notAuthorized: .authentication, .badAuthenticationMethod: .authentication,
            .keepAliveTimeout: .stale, .administrativeAction: .kicked,
            .sessionTakenOver: .takenOver, .serverUnavailable: .unavailable,
            .serverBusy: .unavailable, .quotaExceeded: .unavailable,
        ]
        return reasons[reason] ?? .protocolViolation
    }

    /// The same error with a code that CONNACK, or else DISCONNECT, may carry.
    func fitting(isConnected: Bool) -> MQTTError {
        if isConnected { return reason == .serverUnavailable ? MQTTError(.serverBusy, text) : self }
        return reason == .sessionTakenOver ? MQTTError(.serverBusy, text) : self
    }
}
