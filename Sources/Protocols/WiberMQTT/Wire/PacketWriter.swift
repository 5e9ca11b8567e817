/// Encodes the packets of a server, for one client.
public struct PacketWriter: Sendable {
    /// The limits and the choices that CONNACK announces (MQTT 5 §3.2.2.3).
    public struct Welcome: Sendable {
        /// Whether the server has resumed a session.
        public var isSessionPresent = false
        /// The number of messages with QoS 1 or 2 that the server accepts at a time.
        public var receiveMax = UInt16.max
        /// The size of the largest packet that the server accepts, in bytes.
        public var packetSizeMax = UInt32.max
        /// The highest topic alias that the server accepts.
        public var aliasMax: UInt16 = 0
        /// The highest QoS that the server accepts.
        public var qosMax = QoS.exactlyOnce
        /// The client ID that the server has chosen, if the client had none.
        public var assignedClientID: [UInt8]?
        /// The session expiry interval in seconds, if it differs from the client's.
        public var sessionExpiry: UInt32?

        /// Creates the values that announce no limits.
        public init() {}
    }

    /// The largest remaining length of a packet.
    private static let lengthMax = 268_435_455
    private static let reasonLengthMax = 1_024

    /// The client's version.
    public let version: MQTTVersion
    private let sizeMax: Int
    private let explainsAcknowledgements: Bool

    /// Creates a writer for the client that has sent `connect`.
    public init(for connect: Connect) {
        version = connect.version
        sizeMax = min(Int(connect.packetSizeMax), Self.lengthMax)
        explainsAcknowledgements = connect.wantsProblemInformation
    }

    /// Appends a CONNACK that accepts the connection.
    public func accept(_ welcome: Welcome, into out: inout [UInt8]) {
        var body: [UInt8] = [welcome.isSessionPresent && version != .v31 ? 1 : 0, 0]
        if version == .v5 {
            var list: [UInt8] = []
            list.append(.receiveMaximum, welcome.receiveMax)
            list.append(.maximumPacketSize, welcome.packetSizeMax)
            list.append(.topicAliasMaximum, welcome.aliasMax)
            if welcome.qosMax < .exactlyOnce { list.append(.maximumQoS, welcome.qosMax.rawValue) }
            list.append(.sessionExpiry, welcome.sessionExpiry)
            list.append(.assignedClientID, bytes: welcome.assignedClientID)
            body.appendWithLength(list)
        }
        out.append(0x20)
        out.appendWithLength(body)
    }

    /// Appends a CONNACK that refuses the connection, if the version has one for this reason.
    public func refuse(_ error: MQTTError, into out: inout [UInt8]) {
        guard version == .v5 else {
            if let code = error.reason.returnCode { out += [0x20, 2, 0, code] }
            return
        }
        write(0x20, [0, error.reason.rawValue], explanation: error.text, into: &out)
    }

    /// Appends DISCONNECT, which a server can send only in version 5.
    public func disconnect(_ error: MQTTError, into out: inout [UInt8]) {
        if version == .v5 {
            write(0xE0, [error.reason.rawValue], explanation: error.text, into: &out)
        }
    }

    /// Appends PINGRESP.
    public func pong(into out: inout [UInt8]) { out += [0xD0, 0] }

    /// Appends PUBACK, PUBREC, PUBREL or PUBCOMP; only version 5 can carry an `error`.
    public func acknowledge(
        _ kind: AcknowledgementKind,
        _ packetID: UInt16,
        error: MQTTError? = nil,
        into out: inout [UInt8]
    ) {
        guard let error, version == .v5 else {
            out.append(kind.rawValue)
            out.append(2)
            return out.appendBigEndian(packetID)
        }
        var body: [UInt8] = []
        body.appendBigEndian(packetID)
        body.append(error.reason.rawValue)
        write(
            kind.rawValue,
            body,
            explanation: explainsAcknowledgements ? error.text : "",
            into: &out
        )
    }

    /// Appends SUBACK, with one code for each topic filter.
    public func subscribed(_ packetID: UInt16, _ codes: [ReasonCode], into out: inout [UInt8]) {
        var body: [UInt8] = []
        body.appendBigEndian(packetID)
        body += version == .v5 ? [0] + codes.map(\.rawValue) : codes.map { min($0.rawValue, 0x80) }
        out.append(0x90)
        out.appendWithLength(body)
    }

    /// Appends UNSUBACK, with one code for each topic filter in version 5.
    public func unsubscribed(_ packetID: UInt16, _ codes: [ReasonCode], into out: inout [UInt8]) {
        var body: [UInt8] = []
        body.appendBigEndian(packetID)
        if version == .v5 { body += [0] + codes.map(\.rawValue) }
        out.append(0xB0)
        out.appendWithLength(body)
    }

    /// Returns the properties of a message as PUBLISH has them.
    public static func encode(_ properties: MessageProperties) -> [UInt8] {
        var list: [UInt8] = []
        list.append(properties)
        return list
    }

    /// Appends PUBLISH up to its payload, for which the caller appends `payloadLength` bytes.
    ///
    /// `shared` has further properties from ``encode(_:)``, which many subscribers get.
    ///
    /// - Returns: `false` if the packet would be too large for the client, and nothing was written.
    public func publishHead(
        _ publish: Publish,
        sharing shared: [UInt8] = [],
        payloadLength: Int,
        into out: inout [UInt8]
    ) -> Bool {
        var list: [UInt8] = []
        if version == .v5 {
            guard shared.count < sizeMax else { return false }
            list.append(publish.properties)
            list += shared
            if publish.alias > 0 { list.append(.topicAlias, publish.alias) }
            for id in publish.subscriptionIDs {
                list.append(PropertyID.subscriptionID.rawValue)
                list.appendVariable(Int(id))
            }
        }
        let hasID = publish.qos > .atMostOnce
        let length =
            2 + publish.topic.count + (hasID ? 2 : 0) + payloadLength
            + (version == .v5 ? variableLength(of: list.count) + list.count : 0)
        guard 1 + variableLength(of: length) + length <= sizeMax else { return false }
        let flags: UInt8 = (publish.isDuplicate ? 8 : 0) | (publish.isRetained ? 1 : 0)
        out.append(0x30 | publish.qos.rawValue << 1 | flags)
        out.appendVariable(length)
        out.appendField(publish.topic)
        if hasID { out.appendBigEndian(publish.packetID) }
        if version == .v5 { out.appendWithLength(list) }
        return true
    }

    /// Appends a packet that ends with a reason string, which it loses if the client's limit is low.
    private func write(
        _ first: UInt8,
        _ start: [UInt8],
        explanation: String,
        into out: inout [UInt8]
    ) {
        var list: [UInt8] = []
        let text = Array(explanation.utf8)
        if !text.isEmpty, text.count <= Self.reasonLengthMax,
            start.count + text.count + 8 <= sizeMax,
            text.withUnsafeBytes(FieldReader.isText)
        {
            list.append(.reasonString, bytes: text)
        }
        var body = start
        body.appendWithLength(list)
        out.append(first)
        out.appendWithLength(body)
    }
}

/// The size of a variable byte integer, in bytes.
func variableLength(of value: Int) -> Int {
    value < 1 << 7 ? 1 : value < 1 << 14 ? 2 : value < 1 << 21 ? 3 : 4
}

extension [UInt8] {
    fileprivate mutating func appendBigEndian(_ value: some FixedWidthInteger) {
        Swift.withUnsafeBytes(of: value.bigEndian) { append(contentsOf: $0) }
    }

    fileprivate mutating func appendVariable(_ value: Int) {
        var rest = value
        while rest >= 0x80 {
            append(UInt8(rest & 0x7f) | 0x80)
            rest >>= 7
        }
        append(UInt8(rest))
    }

    fileprivate mutating func appendWithLength(_ bytes: [UInt8]) {
        appendVariable(bytes.count)
        self += bytes
    }

    /// Appends a string or binary data, which has at most 65,535 bytes.
    fileprivate mutating func appendField(_ bytes: [UInt8]) {
        append(UInt8(bytes.count >> 8))
        append(UInt8(bytes.count & 0xff))
        self += bytes
    }

    fileprivate mutating func append(_ id: PropertyID, _ value: (some FixedWidthInteger)?) {
        guard let value else { return }
        append(id.rawValue)
        appendBigEndian(value)
    }

    fileprivate mutating func append(_ id: PropertyID, bytes: [UInt8]?) {
        guard let bytes else { return }
        append(id.rawValue)
        appendField(bytes)
    }

    fileprivate mutating func append(_ properties: MessageProperties) {
        append(.payloadFormat, properties.isText.map { $0 ? UInt8(1) : 0 })
        append(.messageExpiry, properties.expiry)
        append(.contentType, bytes: properties.contentType)
        append(.responseTopic, bytes: properties.responseTopic)
        append(.correlationData, bytes: properties.correlationData)
        for property in properties.user {
            append(.userProperty, bytes: property.name)
            appendField(property.value)
        }
    }
}
