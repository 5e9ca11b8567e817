/// The fields of PUBLISH (MQTT 5 §3.3), or of a will.
public struct Publish: Equatable, Sendable {
    /// The topic name, which is empty if ``alias`` stands for it.
    public var topic: [UInt8]
    /// The quality of service.
    public var qos = QoS.atMostOnce
    /// The retain flag.
    public var isRetained = false
    /// Whether the packet may have been sent before.
    public var isDuplicate = false
    /// The packet identifier, which is 0 with QoS 0.
    public var packetID: UInt16 = 0
    /// The topic alias; 0 for none.
    public var alias: UInt16 = 0
    /// The identifiers of the matching subscriptions, which only a server sends.
    public var subscriptionIDs: [UInt32] = []
    /// The properties that reach the subscribers.
    public var properties = MessageProperties()
    /// The application's data.
    public var payload: [UInt8] = []

    /// Creates an empty message with QoS 0.
    public init(topic: [UInt8]) { self.topic = topic }
}

/// The properties that travel with a message (MQTT 5 §3.3.2.3).
public struct MessageProperties: Equatable, Sendable {
    /// A name and a value that the application has chosen.
    public struct UserProperty: Equatable, Sendable {
        /// The name, which may occur several times.
        public let name: [UInt8]
        /// The value.
        public let value: [UInt8]

        /// Creates a property from UTF-8.
        public init(_ name: [UInt8], _ value: [UInt8]) {
            self.name = name
            self.value = value
        }
    }

    /// The payload format indicator: whether the payload is UTF-8.
    public var isText: Bool?
    /// The remaining lifetime, in seconds.
    public var expiry: UInt32?
    /// The type of the payload, such as a MIME type.
    public var contentType: [UInt8]?
    /// The topic name for a response.
    public var responseTopic: [UInt8]?
    /// The bytes by which a requester recognizes the response.
    public var correlationData: [UInt8]?
    /// The user properties, in order.
    public var user: [UserProperty] = []

    /// Creates a value without properties.
    public init() {}

    /// An estimate of the memory that the properties use, in bytes.
    public var byteCount: Int {
        let fixed = (contentType?.count ?? 0) + (responseTopic?.count ?? 0)
        return user.reduce(fixed + (correlationData?.count ?? 0)) {
            $0 + 96 + $1.name.count + $1.value.count
        }
    }
}
