import WiberBase

/// The parts of an MQTT message that travel in the headers of a NATS message.
///
/// The table of headers describes them. `Content-Type` is percent-encoded too, and any other header
/// is a user property. A user property that cannot be a header, or whose name a server would act
/// on, becomes `Mqtt-User-Property`: `=`, the percent-encoded name, a space, and the encoded value.
public struct MessageHeaders: Equatable, Sendable {
    /// The QoS of the publish, which is 0 for a message from a NATS client.
    public var qos = QoS.atMostOnce
    /// The number that all stored copies of the publish share; `nil` if MQTT stores none.
    public var id: UInt64?
    /// The sequence of the retained copy, or 0 if it is not known; `nil` without the retain flag.
    public var retainedSequence: UInt64?
    /// The checksum for `Mqtt-Stored`.
    public var storedTag: UInt64?
    /// The ID of the publisher's session.
    public var origin: UInt64?
    /// The end of the message's lifetime, in Unix milliseconds.
    public var expiresAt: UInt64?
    /// The properties, of which the expiry interval is not used.
    public var properties = MessageProperties()

    private typealias Text = Slice<UnsafeRawBufferPointer>

    private static let reserved = Header.all(with: .reservedOverMQTT)

    /// Creates the headers of a message with QoS 0 and no properties.
    public init() {}

    /// Reads a header block, and ignores the values that MQTT cannot carry.
    ///
    /// Without `wantsProperties`, ``properties`` stays empty. In a copy that `isStored`, the
    /// headers that the server has added are no user properties.
    public init(_ block: UnsafeRawBufferPointer?, wantsProperties: Bool, isStored: Bool = false) {
        guard let block else { return }
        var start = 0
        while let end = ByteSearch.firstIndex(of: UInt8(ascii: "\n"), in: block, from: start) {
            let line = block[start..<end]
            defer { start = end + 1 }
            guard start > 0, let colon = line.firstIndex(of: UInt8(ascii: ":")), colon > start
            else { continue }
            var value = line[(colon + 1)...].drop { $0 <= 0x20 }
            while value.last.map({ $0 <= 0x20 }) == true { value.removeLast() }
            let name = line[..<colon]
            guard !readOwn(name, value), wantsProperties, !readProperty(name, value) else {
                continue
            }
            if !isStored || !Self.isReserved(name) { add(Array(name), Array(value)) }
        }
    }

    private mutating func readOwn(_ name: Text, _ value: Text) -> Bool {
        if Self.equals(name, .mqttQoS) {
            qos = Self.number(value).flatMap { QoS(rawValue: UInt8(clamping: $0)) } ?? .atMostOnce
        } else if Self.equals(name, .mqttID) {
            id = Self.number(value)
        } else if Self.equals(name, .mqttStored) {
            storedTag = Self.number(value)
        } else if Self.equals(name, .mqttRetain) {
            retainedSequence = Self.number(value) ?? 0
        } else if Self.equals(name, .mqttOrigin) {
            origin = Self.number(value)
        } else if Self.equals(name, .mqttExpires) {
            expiresAt = Self.number(value)
        } else if Self.equals(name, .mqttFlags) {
            // A retained message that came from nats-server has the flags of its PUBLISH.
            let flags = UInt8(String(decoding: value.prefix(3), as: UTF8.self), radix: 16) ?? 0
            qos = QoS(rawValue: flags >> 1 & 3) ?? .atMostOnce
        } else {
            return false
        }
        return true
    }

    private mutating func readProperty(_ name: Text, _ value: Text) -> Bool {
        func text() -> [UInt8]? {
            let bytes = PercentEncoding.decode(value)
            return bytes.withUnsafeBytes(FieldReader.isText) ? bytes : nil
        }
        if Self.equals(name, .mqttPayloadFormat) {
            properties.isText = Self.number(value) == 1
        } else if Self.equals(name, "Content-Type") {
            properties.contentType = text()
        } else if Self.equals(name, .mqttResponseTopic) {
            properties.responseTopic = text().flatMap {
                $0.isEmpty || $0.contains(where: TopicMapping.isWildcard) ? nil : $0
            }
        } else if Self.equals(name, .mqttCorrelationData) {
            let bytes = PercentEncoding.decode(value)
            properties.correlationData = bytes.count <= UInt16.max ? bytes : nil
        } else if Self.equals(name, .mqttUserProperty) {
            // The first character only keeps an empty name from being trimmed away.
            let own = value.dropFirst().prefix { $0 != 0x20 }
            add(
                PercentEncoding.decode(own),
                PercentEncoding.decode(value[own.endIndex...].dropFirst())
            )
        } else {
            return false
        }
        return true
    }

    private mutating func add(_ name: [UInt8], _ value: [UInt8]) {
        guard name.withUnsafeBytes(FieldReader.isText), value.withUnsafeBytes(FieldReader.isText)
        else { return }
        properties.user.append(MessageProperties.UserProperty(name, value))
    }

    /// Returns the header block, with a `Nats-TTL` of `timeToLive` seconds if that is given.
    public func block(timeToLive: UInt64? = nil) -> [UInt8] {
        var block: [UInt8] = []
        block.reserveCapacity(64)
        func add(_ header: Header, _ number: UInt64?) {
            guard let number else { return }
            block.startLine(of: header)
            block.appendDecimal(number)
        }
        func add(_ header: Header, _ bytes: [UInt8]?) {
            guard let bytes else { return }
            block.startLine(of: header)
            PercentEncoding.append(bytes, to: &block)
        }
        block.appendLiteral("NATS/1.0")
        add(.mqttQoS, UInt64(qos.rawValue))
        add(.mqttID, id)
        add(.mqttStored, storedTag)
        add(.mqttRetain, retainedSequence)
        add(.mqttOrigin, origin)
        add(.mqttExpires, expiresAt)
        add(.timeToLive, timeToLive)
        add(.mqttPayloadFormat, properties.isText.map { $0 ? UInt64(1) : 0 })
        if let type = properties.contentType {
            block.appendLiteral("\r\nContent-Type: ")
            PercentEncoding.append(type, to: &block)
        }
        add(.mqttResponseTopic, properties.responseTopic)
        add(.mqttCorrelationData, properties.correlationData)
        for property in properties.user { Self.append(property, to: &block) }
        block.appendLiteral("\r\n\r\n")
        return block
    }

    private static func append(_ property: MessageProperties.UserProperty, to block: inout [UInt8])
    {
        let (name, value) = (property.name, property.value)
        let isHeader =
            !name.isEmpty
            && name.allSatisfy {
                $0 > 0x20 && $0 < 0x7f && !#""(),/:;<=>?@[\]{}"#.utf8.contains($0)
            }
            && value.allSatisfy { $0 >= 0x20 && $0 != 0x7f } && value.first != 0x20
            && value.last != 0x20
            && !name.withUnsafeBytes { isReserved($0[...]) || equals($0[...], "Content-Type") }
        guard !isHeader else {
            block += "\r\n".utf8 + name + ": ".utf8 + value
            return
        }
        block.startLine(of: .mqttUserProperty)
        block.appendLiteral("=")
        PercentEncoding.append(name, keepsSpaces: false, to: &block)
        block.append(0x20)
        PercentEncoding.append(value, to: &block)
    }

    /// Whether a server gives a header a meaning; a publisher may only choose its message ID.
    private static func isReserved(_ name: Text) -> Bool {
        reserved.contains { name.starts(with: $0.utf8) { $0 | 0x20 == $1 | 0x20 } }
            && !equals(name, .id)
    }

    private static func equals(_ name: Text, _ header: Header) -> Bool { equals(name, header.name) }

    private static func equals(_ name: Text, _ word: StaticString) -> Bool {
        name.count == word.utf8CodeUnitCount
            && (0..<name.count).allSatisfy { name[name.startIndex + $0] == word.utf8Start[$0] }
    }

    private static func number(_ text: Text) -> UInt64? {
        var number: UInt64 = 0
        for byte in text {
            let (shifted, isOver) = number.multipliedReportingOverflow(by: 10)
            let (sum, isAlsoOver) = shifted.addingReportingOverflow(UInt64(byte &- 0x30))
            guard byte &- 0x30 < 10, !isOver, !isAlsoOver else { return nil }
            number = sum
        }
        return text.isEmpty ? nil : number
    }
}
