/// Parses the packets of a client.
public enum PacketReader {
    /// The size of the longest fixed header, in bytes.
    private static let headerMax = 5

    /// Returns the size of the packet at the start of `bytes`; `nil` if its header is incomplete.
    ///
    /// - Throws: ``MQTTError`` if the remaining length is malformed.
    public static func size(of bytes: UnsafeRawBufferPointer) throws(MQTTError) -> Int? {
        try layout(of: bytes).map { $0.header + $0.body }
    }

    /// Returns the version that a CONNECT at the start of `bytes` names, even if the rest is wrong.
    public static func version(in bytes: UnsafeRawBufferPointer) -> MQTTVersion? {
        guard bytes.first == 0x10, let layout = try? layout(of: bytes) else { return nil }
        var reader = FieldReader(.init(rebasing: bytes[layout.header...]))
        return try? start(&reader).version
    }

    /// Parses the packet at the start of `bytes`, or returns `nil` if it is incomplete.
    ///
    /// `version` is `nil` for the first packet, which must be CONNECT. `sizeMax` is in bytes.
    ///
    /// - Throws: ``MQTTError`` for a packet after which the connection must be closed.
    public static func next(
        in bytes: UnsafeRawBufferPointer,
        version: MQTTVersion?,
        sizeMax: Int
    ) throws(MQTTError) -> (packet: ClientPacket, size: Int)? {
        guard let first = bytes.first else { return nil }
        guard (first == 0x10) == (version == nil) else {
            throw .violation("The first packet must be CONNECT, and no later one.")
        }
        guard let (header, length) = try layout(of: bytes) else { return nil }
        let size = header + length
        guard size <= sizeMax else {
            let text = "The packet has \(size) bytes, but at most \(sizeMax) are allowed."
            throw MQTTError(.packetTooLarge, text + " Send less, or raise max_payload.")
        }
        guard size <= bytes.count else { return nil }
        var reader = FieldReader(.init(rebasing: bytes[header..<size]))
        let packet =
            if let version { try packet(first, version, &reader) } else {
                ClientPacket.connect(try connect(&reader))
            }
        try reader.end()
        return (packet, size)
    }

    static func layout(
        of bytes: UnsafeRawBufferPointer
    ) throws(MQTTError) -> (header: Int, body: Int)? {
        var reader = FieldReader(.init(rebasing: bytes.prefix(headerMax).dropFirst()))
        return try reader.variableIfComplete().map { (1 + variableLength(of: $0), $0) }
    }

    private static func packet(
        _ first: UInt8,
        _ version: MQTTVersion,
        _ reader: inout FieldReader
    ) throws(MQTTError) -> ClientPacket {
        if first >> 4 == 3 { return .publish(try publish(first, version, &reader)) }
        // Version 3.1 sets the DUP flag on any packet that it repeats.
        let first = version == .v31 ? first & ~8 : first
        if let kind = AcknowledgementKind(rawValue: first) {
            let id = try reader.packetID()
            let code = try reason(version, &reader) { _, _ in false }
            return .acknowledgement(kind, packetID: id, isFailure: code >= 0x80)
        }
        switch first {
        case 0x82: return try subscribe(version, &reader)
        case 0xA2:
            let id = try reader.packetID()
            if version == .v5 { try reader.properties { _, _ in false } }
            var filters: [[UInt8]] = []
            while !reader.isAtEnd { filters.append(try filter(&reader, after: filters.count)) }
            guard !filters.isEmpty else { throw .violation("UNSUBSCRIBE has no topic filter.") }
            return .unsubscribe(packetID: id, filters)
        case 0xC0: return .ping
        case 0xE0:
            var expiry: UInt32?
            let code = try reason(version, &reader) { id, list throws(MQTTError) in
                if id == .sessionExpiry { expiry = try list.long() }
                if id == .serverReference { _ = try list.text() }
                return id == .sessionExpiry || id == .serverReference
            }
            return .disconnect(keepsWill: code != 0, sessionExpiry: expiry)
        case 0x20, 0x90, 0xB0, 0xD0, 0xF0:
            throw .violation("A client must not send packets of type \(first >> 4) here.")
        case _: throw .malformed("The type or the flags of the packet are invalid.")
        }
    }

    /// Reads the reason code and the properties, both of which a packet may leave out.
    private static func reason(
        _ version: MQTTVersion,
        _ reader: inout FieldReader,
        _ read: (PropertyID, inout FieldReader) throws(MQTTError) -> Bool
    ) throws(MQTTError) -> UInt8 {
        guard version == .v5, !reader.isAtEnd else { return 0 }
        let code = try reader.byte()
        guard !reader.isAtEnd else { return code }
        try reader.properties { id, list throws(MQTTError) in
            guard id == .reasonString else { return try read(id, &list) }
            _ = try list.text()
            return true
        }
        return code
    }

    // MARK: CONNECT

    /// Reads the name and the version of the protocol.
    private static func start(_ reader: inout FieldReader) throws(MQTTError) -> Connect {
        let (name, level) = (try reader.binary(), try reader.byte())
        guard name.elementsEqual("MQTT".utf8) || name.elementsEqual("MQIsdp".utf8) else {
            throw .malformed("The name of the protocol is not MQTT.")
        }
        let isBridge = level == 0x83 || level == 0x84
        guard let version = MQTTVersion(rawValue: isBridge ? level & 0x7f : level),
            (version == .v31) == (name.count == 6)
        else {
            throw MQTTError(.unsupportedVersion, "Use version 3.1, 3.1.1 or 5 of MQTT.")
        }
        var connect = Connect(version: version)
        connect.isBridge = isBridge
        return connect
    }

    private static func connect(_ reader: inout FieldReader) throws(MQTTError) -> Connect {
        var connect = try start(&reader)
        let (flags, isV5) = (try reader.byte(), connect.version == .v5)
        let (hasWill, hasPassword, hasUser) = (flags & 4 != 0, flags & 64 != 0, flags & 128 != 0)
        guard flags & 1 == 0, let willQoS = QoS(rawValue: flags >> 3 & 3),
            hasWill || flags & 0x38 == 0,
            isV5 || hasUser || !hasPassword
        else { throw .malformed("The flags of CONNECT are invalid.") }
        connect.isCleanStart = flags & 2 != 0
        connect.keepAlive = try reader.short()
        if isV5 { try readProperties(of: &connect, &reader) }
        if !isV5, !connect.isCleanStart { connect.sessionExpiry = .max }
        connect.clientID = try reader.text()
        if hasWill {
            var will = Publish(topic: [])
            (will.qos, will.isRetained) = (willQoS, flags & 32 != 0)
            if isV5 {
                try reader.properties { id, list throws(MQTTError) in
                    guard id == .willDelay else { return try will.properties.read(id, &list) }
                    connect.willDelay = try list.long()
                    return true
                }
            }
            (will.topic, will.payload) = (try reader.text(), try reader.binary())
            try checkName(will.topic)
            connect.will = will
        }
        if hasUser { connect.user = try reader.text() }
        if hasPassword { connect.password = try reader.binary() }
        return connect
    }

    private static func readProperties(
        of connect: inout Connect,
        _ reader: inout FieldReader
    ) throws(MQTTError) {
        var hasData = false
        try reader.properties { id, list throws(MQTTError) in
            switch id {
            case .sessionExpiry: connect.sessionExpiry = try list.long()
            case .receiveMaximum: connect.receiveMax = try list.short()
            case .maximumPacketSize: connect.packetSizeMax = try list.long()
            case .topicAliasMaximum: connect.aliasMax = try list.short()
            case .requestResponseInformation: _ = try list.flag()
            case .requestProblemInformation: connect.wantsProblemInformation = try list.flag()
            case .authenticationMethod:
                (_, connect.hasAuthenticationMethod) = (try list.text(), true)
            case .authenticationData: (_, hasData) = (try list.binary(), true)
            case _: return false
            }
            return true
        }
        guard connect.receiveMax > 0, connect.packetSizeMax > 0 else {
            throw .violation("The receive maximum and the maximum packet size must not be 0.")
        }
        guard connect.hasAuthenticationMethod || !hasData else {
            throw .violation("CONNECT has authentication data, but no method.")
        }
    }

    // MARK: PUBLISH

    private static func publish(
        _ first: UInt8,
        _ version: MQTTVersion,
        _ reader: inout FieldReader
    ) throws(MQTTError) -> Publish {
        guard let qos = QoS(rawValue: first >> 1 & 3), qos > .atMostOnce || first & 8 == 0 else {
            throw .malformed("PUBLISH has QoS 3, or the DUP flag with QoS 0.")
        }
        var publish = Publish(topic: try reader.text())
        (publish.qos, publish.isRetained, publish.isDuplicate) = (
            qos, first & 1 != 0, first & 8 != 0
        )
        if qos > .atMostOnce { publish.packetID = try reader.packetID() }
        if version == .v5 {
            try reader.properties { id, list throws(MQTTError) in
                guard id != .subscriptionID else {
                    throw .violation("A client's PUBLISH must not have a subscription identifier.")
                }
                guard id == .topicAlias else { return try publish.properties.read(id, &list) }
                publish.alias = try list.short()
                guard publish.alias > 0 else {
                    throw MQTTError(.invalidTopicAlias, "A topic alias must not be 0.")
                }
                return true
            }
        }
        if publish.alias == 0 || !publish.topic.isEmpty { try checkName(publish.topic) }
        publish.payload = reader.rest()
        return publish
    }

    static func checkName(_ topic: [UInt8]) throws(MQTTError) {
        guard !topic.isEmpty else { throw .violation("A topic name must not be empty.") }
        guard !topic.contains(where: TopicMapping.isWildcard) else {
            throw MQTTError(.invalidTopicName, "A topic name must not contain + or #.")
        }
    }

    // MARK: SUBSCRIBE

    /// The most topic filters in one packet, which bounds the work that it causes.
    private static let filtersMax = 8_192

    private static func filter(
        _ reader: inout FieldReader,
        after count: Int
    ) throws(MQTTError) -> [UInt8] {
        guard count < filtersMax else {
            throw MQTTError(
                .quotaExceeded,
                "A packet can have at most \(filtersMax) topic filters."
            )
        }
        return try reader.text()
    }

    private static func subscribe(
        _ version: MQTTVersion,
        _ reader: inout FieldReader
    ) throws(MQTTError) -> ClientPacket {
        let id = try reader.packetID()
        var identifier: UInt32 = 0
        if version == .v5 {
            try reader.properties { id, list throws(MQTTError) in
                guard id == .subscriptionID else { return false }
                identifier = UInt32(try list.variable())
                guard identifier > 0 else {
                    throw .violation("A subscription identifier must not be 0.")
                }
                return true
            }
        }
        var requests: [SubscriptionRequest] = []
        while !reader.isAtEnd {
            var request = SubscriptionRequest(filter: try filter(&reader, after: requests.count))
            let options = try reader.byte()
            guard options & (version == .v5 ? 0xC0 : 0xFC) == 0 else {
                throw .malformed("A reserved bit of the subscription options is set.")
            }
            guard let qos = QoS(rawValue: options & 3),
                let handling = SubscriptionRequest.RetainHandling(rawValue: options >> 4)
            else { throw .violation("The QoS or the retain handling of a subscription is 3.") }
            (request.qos, request.retainHandling, request.identifier) = (qos, handling, identifier)
            (request.isNoLocal, request.keepsRetainFlag) = (options & 4 != 0, options & 8 != 0)
            requests.append(request)
        }
        guard !requests.isEmpty else { throw .violation("SUBSCRIBE has no topic filter.") }
        return .subscribe(packetID: id, requests)
    }
}

extension MessageProperties {
    /// Reads a property, or returns `false` if it does not belong to a message.
    fileprivate mutating func read(
        _ id: PropertyID,
        _ list: inout FieldReader
    ) throws(MQTTError) -> Bool {
        switch id {
        case .payloadFormat: isText = try list.flag()
        case .messageExpiry: expiry = try list.long()
        case .contentType: contentType = try list.text()
        case .correlationData: correlationData = try list.binary()
        case .userProperty: user.append(UserProperty(try list.text(), try list.text()))
        case .responseTopic:
            let topic = try list.text()
            guard !topic.isEmpty, !topic.contains(where: TopicMapping.isWildcard) else {
                throw .violation("A response topic must not be empty, or contain + or #.")
            }
            responseTopic = topic
        case _: return false
        }
        return true
    }
}
