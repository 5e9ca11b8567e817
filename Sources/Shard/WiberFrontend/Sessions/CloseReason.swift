package import WiberClientProtocols

/// The reason for closing a client's connection, in nats-server's wording where it has one.
package enum CloseReason: String {
    case clientClosed = "Client Closed"
    case pendingBytes = "Slow Consumer (Pending Bytes)"
    case writeDeadline = "Slow Consumer (Write Deadline)"
    case clientMemory = "Client Memory Exceeded"
    case kicked = "Kicked"
    case stale = "Stale Connection"
    case parseError = "Parse Error"
    case protocolViolation = "Protocol Violation"
    case payload = "Maximum Message Payload Exceeded"
    case controlLine = "Maximum Control Line Exceeded"
    case clientProtocol = "Bad Client Protocol Version"
    case authentication = "Authentication Failure"
    case authenticationTimeout = "Authentication Timeout"
    case expired = "Authentication Expired"
    case revoked = "Credentials Revoked"
    case lameDuck = "Server Shutdown"
    case connections = "Maximum Connections Exceeded"
    case accountConnections = "Maximum Account Connections Exceeded"
    case subscriptions = "Maximum Subscriptions Exceeded"
    case wrongPort = "Incorrect Port"
    case duplicateLeaf = "Duplicate Remote LeafNode Connection"
    case sameCluster = "Cluster Names Identical"
    case takenOver = "Duplicate Client ID"
    case unavailable = "Storage Unavailable"

    /// The status in a WebSocket's close frame (RFC 6455 §7.4.1), as nats-server chooses it.
    package var webSocketStatus: UInt16 {
        switch self {
        case .clientClosed: 1_000
        case .stale, .lameDuck, .kicked, .takenOver, .duplicateLeaf: 1_001
        case .parseError, .protocolViolation, .clientProtocol, .wrongPort, .sameCluster: 1_002
        case .pendingBytes, .writeDeadline, .clientMemory, .controlLine, .authentication,
            .authenticationTimeout, .expired, .revoked, .connections, .accountConnections,
            .subscriptions:
            1_008
        case .payload: 1_009
        case .unavailable: 1_011
        }
    }

    package init(_ failure: NATSFailure) {
        self =
            switch failure {
            case .unknownOperation, .silent: .parseError
            case .controlLine: .controlLine
            case .payload: .payload
            case .clientProtocol: .clientProtocol
            case .noRespondersWithoutHeaders: .protocolViolation
            case .authorization: .authentication
            case .stale: .stale
            }
    }
}
