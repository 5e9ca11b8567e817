/// A packet from a client.
public enum ClientPacket: Equatable, Sendable {
    /// CONNECT.
    indirect case connect(Connect)
    /// PUBLISH.
    case publish(Publish)
    /// PUBACK, PUBREC, PUBREL or PUBCOMP, and whether its reason code reports a failure.
    case acknowledgement(AcknowledgementKind, packetID: UInt16, isFailure: Bool)
    /// SUBSCRIBE.
    case subscribe(packetID: UInt16, [SubscriptionRequest])
    /// UNSUBSCRIBE, with its topic filters.
    case unsubscribe(packetID: UInt16, [[UInt8]])
    /// PINGREQ.
    case ping
    /// DISCONNECT, with a new session expiry interval in seconds if it has one.
    case disconnect(keepsWill: Bool, sessionExpiry: UInt32?)
}

/// A packet that advances the delivery of a message; the raw value is its first byte.
public enum AcknowledgementKind: UInt8, Sendable {
    /// PUBACK, which ends a delivery with QoS 1.
    case acknowledged = 0x40
    /// PUBREC, the answer to a PUBLISH with QoS 2.
    case received = 0x50
    /// PUBREL, the answer to PUBREC.
    case released = 0x62
    /// PUBCOMP, the answer to PUBREL.
    case completed = 0x70
}

/// The fields of CONNECT (MQTT 5 §3.1).
public struct Connect: Equatable, Sendable {
    /// The version of the protocol.
    public var version: MQTTVersion
    /// Whether the client is a broker of version 3 that has set the highest bit of its version.
    ///
    /// Mosquitto does so for a bridge, whose subscriptions have No Local and Retain As Published.
    public var isBridge = false
    /// The client ID, which is empty if the server is to assign one.
    public var clientID: [UInt8] = []
    /// Whether an existing session is discarded.
    public var isCleanStart = true
    /// The longest time between two packets of the client, in seconds; 0 for no limit.
    public var keepAlive: UInt16 = 0
    /// The user name.
    public var user: [UInt8]?
    /// The password.
    public var password: [UInt8]?
    /// The message to publish if the connection ends without DISCONNECT.
    public var will: Publish?
    /// The time from the end of the connection to the publication of the will, in seconds.
    public var willDelay: UInt32 = 0
    /// The time for which the session outlives the connection, in seconds; the maximum is forever.
    ///
    /// Before version 5, it follows from the flag for a clean session.
    public var sessionExpiry: UInt32 = 0
    /// The number of messages with QoS 1 or 2 that the client accepts at a time.
    public var receiveMax = UInt16.max
    /// The size of the largest packet that the client accepts, in bytes.
    public var packetSizeMax = UInt32.max
    /// The highest topic alias that the client accepts.
    public var aliasMax: UInt16 = 0
    /// Whether acknowledgements may carry a reason string.
    public var wantsProblemInformation = true
    /// Whether the client asks for enhanced authentication.
    public var hasAuthenticationMethod = false

    /// Creates the packet of a clean session without a client ID.
    public init(version: MQTTVersion) { self.version = version }
}

/// One topic filter of SUBSCRIBE, with its options (MQTT 5 §3.8.3.1).
public struct SubscriptionRequest: Equatable, Sendable {
    /// When a subscription gets the retained messages.
    public enum RetainHandling: UInt8, Sendable {
        /// At each SUBSCRIBE.
        case always = 0
        /// Only if the subscription is new.
        case ifNew = 1
        /// Never.
        case never = 2
    }

    /// The topic filter, which ``TopicFilter`` has yet to check.
    public var filter: [UInt8]
    /// The highest QoS of the deliveries.
    public var qos = QoS.atMostOnce
    /// Whether the session's own messages are left out.
    public var isNoLocal = false
    /// Whether a live message keeps its retain flag.
    public var keepsRetainFlag = false
    /// When the subscription gets the retained messages.
    public var retainHandling = RetainHandling.always
    /// The subscription identifier; 0 for none.
    public var identifier: UInt32 = 0

    /// Creates a request for QoS 0 without options.
    public init(filter: [UInt8]) { self.filter = filter }
}
