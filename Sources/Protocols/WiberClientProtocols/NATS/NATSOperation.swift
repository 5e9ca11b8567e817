public import WiberBase

/// An operation from a NATS client; byte ranges are borrowed from the input.
public enum NATSOperation {
    /// `CONNECT {…}`: the JSON.
    case connect(UnsafeRawBufferPointer)
    /// `PUB` and `HPUB`
    case publish(NATSPublish)
    /// `SUB <subject> [queue] <sid>`
    case subscribe(NATSSubscribe)
    /// `UNSUB <sid> [max]`; a missing or invalid `max` is 0, which unsubscribes at once.
    case unsubscribe(sid: UnsafeRawBufferPointer, max: UInt64)
    /// `PING`
    case ping
    /// `PONG`
    case pong
    /// `+OK` and `INFO {…}`, which have no effect when a client sends them.
    case ignored
}

/// The arguments of `SUB`.
public struct NATSSubscribe {
    /// The subject, which may have wildcards.
    public var subject: UnsafeRawBufferPointer
    /// The queue group, of which one member gets each message.
    public var queue: UnsafeRawBufferPointer?
    /// The subscription ID that the client chose.
    public var sid: UnsafeRawBufferPointer
}

/// A protocol error that closes the connection.
///
/// The texts are those of nats-server, because clients match on them.
public enum NATSFailure: Error, Hashable, Sendable {
    /// An unknown operation, or a payload that is not followed by CR LF.
    case unknownOperation
    /// The control line is too long.
    case controlLine
    /// The message exceeds `max_payload`.
    case payload
    /// CONNECT asks for an unsupported protocol version.
    case clientProtocol
    /// CONNECT enables `no_responders` without `headers`.
    case noRespondersWithoutHeaders
    /// CONNECT names an account, or tries to change the user.
    case authorization
    /// PINGs were not answered.
    case stale
    /// Invalid arguments, on which nats-server closes the connection without an error.
    case silent

    /// The text for `-ERR '…'`, or `nil` if no error is sent.
    public var text: String? {
        switch self {
        case .unknownOperation: "Unknown Protocol Operation"
        case .controlLine: "maximum control line exceeded"
        case .payload: "Maximum Payload Violation"
        case .clientProtocol: "invalid client protocol"
        case .noRespondersWithoutHeaders: "no responders requires headers support"
        case .authorization: "Authorization Violation"
        case .stale: "Stale Connection"
        case .silent: nil
        }
    }
}

/// The size limits of the NATS client protocol.
public enum NATSLimits {
    /// The maximum size of a control line's arguments, in bytes.
    public static let controlLineMax = NATSPublish.subjectMax
    /// The maximum size of a verb and the following space, in bytes.
    static let verbMax = 8
}
