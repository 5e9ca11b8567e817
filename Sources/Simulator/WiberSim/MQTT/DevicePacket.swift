/// A packet of MQTT, in an encoding that shares no code with the nodes.
struct DevicePacket {
    /// The packet types, as the specification numbers them.
    enum Kind: UInt8 {
        case connect = 1
        case connack, publish, puback, pubrec, pubrel, pubcomp, subscribe, suback
        case unsubscribe, unsuback, ping, pong, disconnect
    }

    let kind: Kind?
    var flags: UInt8
    var body: [UInt8]

    init(_ kind: Kind?, flags: UInt8 = 0, _ body: [UInt8] = []) {
        self.kind = kind
        self.flags = flags
        self.body = body
    }

    /// Removes the first packet from the input, if that is complete.
    init?(taking input: inout [UInt8]) {
        guard let (length, start) = Self.length(in: input, at: 1), start + length <= input.count
        else { return nil }
        self.init(
            Kind(rawValue: input[0] >> 4),
            flags: input[0] & 15,
            Array(input[start..<start + length])
        )
        input.removeFirst(start + length)
    }

    var encoded: [UInt8] {
        var (bytes, length) = ([(kind?.rawValue ?? 0) << 4 | flags], body.count)
        repeat {
            bytes.append(UInt8(length & 0x7f) | (length > 0x7f ? 0x80 : 0))
            length >>= 7
        } while length > 0
        return bytes + body
    }

    /// The 16-bit number at an offset of the body, or 0 if the body is too short.
    func number(at offset: Int = 0) -> UInt16 {
        body.count < offset + 2 ? 0 : UInt16(body[offset]) << 8 | UInt16(body[offset + 1])
    }

    /// The fields of a PUBLISH.
    func message(hasProperties: Bool) -> (packetID: UInt16, qos: UInt8, payload: [UInt8]) {
        let (qos, topicEnd) = (flags >> 1 & 3, 2 + Int(number()))
        var start = topicEnd + (qos > 0 ? 2 : 0)
        if hasProperties, let (length, end) = Self.length(in: body, at: start) {
            start = end + length
        }
        return (qos > 0 ? number(at: topicEnd) : 0, qos, Array(body.dropFirst(start)))
    }

    static func bytes(_ number: UInt16) -> [UInt8] { [UInt8(number >> 8), UInt8(number & 0xff)] }

    static func bytes(_ text: String) -> [UInt8] { bytes(UInt16(text.utf8.count)) + text.utf8 }

    /// Reads a variable byte integer, and returns it with the offset after it.
    private static func length(in bytes: [UInt8], at start: Int) -> (value: Int, end: Int)? {
        guard let last = bytes.dropFirst(start).prefix(4).firstIndex(where: { $0 < 0x80 }) else {
            return nil
        }
        return (bytes[start...last].reversed().reduce(0) { $0 << 7 | Int($1 & 0x7f) }, last + 1)
    }
}
