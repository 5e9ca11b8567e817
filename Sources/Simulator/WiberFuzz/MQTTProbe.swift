import WiberAuth
import WiberBase
import WiberMQTT
import WiberNATSProtocol
import WiberShardContext
import WiberSubject

/// Reads any input as MQTT packets, as a topic name, as a subject and as headers.
///
/// An input that starts like CONNECT also goes to a whole node. There a packet of the reserved
/// type 0 selects one of four connections with its two lowest bits, and closes it if bit 2 is set.
///
/// 1. Nothing traps, and no turn exceeds its limit.
///
/// 2. An accepted PUBLISH, its topic name and its properties read back unchanged.
///
/// 3. The node's output is well-formed, also for a NATS client that subscribes to everything.
enum MQTTProbe {
    private static let packetsMax = 48

    static func check(_ bytes: UnsafeRawBufferPointer) {
        for version: MQTTVersion? in [nil, .v31, .v311, .v5] {
            for packet in packets(in: bytes) { check(packet, as: version) }
        }
        checkFilter(Array(bytes))
        if Subject.isLiteral(bytes), !bytes.contains(where: { $0 <= 0x20 || $0 == 0x7f }),
            let topic = TopicMapping.topic(of: bytes)
        {
            let subject = TopicMapping.subject(of: topic)
            invariant(subject?.elementsEqual(bytes) != false, "a topic name has one subject")
        }
        checkRoundTrip(of: MessageHeaders(bytes, wantsProperties: true))
        if bytes.first == 0x10 { checkNode(packets(in: bytes)) }
    }

    /// Splits bytes at the ends of packets; the last part may be incomplete or malformed.
    private static func packets(in bytes: UnsafeRawBufferPointer) -> [[UInt8]] {
        var (rest, packets) = (bytes, [[UInt8]]())
        while !rest.isEmpty {
            let size = min((try? PacketReader.size(of: rest)) ?? .max, rest.count)
            packets.append(Array(rest.prefix(size)))
            rest = UnsafeRawBufferPointer(rebasing: rest[size...])
        }
        return packets
    }

    private static func parse(_ bytes: [UInt8], as version: MQTTVersion?) -> ClientPacket? {
        bytes.withUnsafeBytes {
            try? PacketReader.next(in: $0, version: version, sizeMax: 1 << 20)?.packet
        }
    }

    private static func check(_ bytes: [UInt8], as version: MQTTVersion?) {
        switch parse(bytes, as: version) {
        case .publish(let publish): checkRoundTrip(of: publish, as: version ?? .v5)
        case .connect(let connect):
            guard var will = connect.will else { return }
            will.packetID = will.qos == .atMostOnce ? 0 : 1
            checkRoundTrip(of: will, as: connect.version)
        case .subscribe(_, let requests): for request in requests { checkFilter(request.filter) }
        case .unsubscribe, .acknowledgement, .ping, .disconnect, nil: break
        }
    }

    private static func checkRoundTrip(of publish: Publish, as version: MQTTVersion) {
        var (out, headers) = ([UInt8](), MessageHeaders())
        _ = PacketWriter(for: Connect(version: version)).publishHead(
            publish,
            payloadLength: publish.payload.count,
            into: &out
        )
        invariant(
            parse(out + publish.payload, as: version) == .publish(publish),
            "PUBLISH reads back"
        )
        (headers.qos, headers.properties) = (publish.qos, publish.properties)
        headers.properties.expiry = nil
        checkRoundTrip(of: headers)
        guard !publish.topic.isEmpty, let subject = TopicMapping.subject(of: publish.topic) else {
            return
        }
        invariant(subject.withUnsafeBytes(Subject.isLiteral), "a topic name is a literal subject")
        invariant(
            subject.withUnsafeBytes(TopicMapping.topic) == publish.topic,
            "a topic name reads back"
        )
    }

    private static func checkRoundTrip(of headers: MessageHeaders) {
        let read = headers.block().withUnsafeBytes { MessageHeaders($0, wantsProperties: true) }
        invariant(read == headers, "headers read back")
    }

    private static func checkFilter(_ text: [UInt8]) {
        guard let filter = try? TopicFilter(text) else { return }
        invariant(
            filter.subjects.allSatisfy { $0.withUnsafeBytes(Subject.isValid) },
            "a filter has valid patterns"
        )
        invariant(filter.share?.contains { $0 <= 0x20 } != true, "a queue group has no blanks")
    }

    private static func checkNode(_ packets: [[UInt8]]) {
        guard let node = try? FuzzedNode(mqtt: MQTTSettings()) else {
            return invariant(false, "an empty disk opens")
        }
        var outputs: [ConnectionID: [UInt8]] = [:]
        node.output = { outputs[$0, default: []] += $1 }
        node.run(turns: 12)
        let observer = ConnectionID(rawValue: 2)
        node.open(observer)
        node.send(Array("CONNECT {\"headers\":true}\r\nSUB > 0\r\n".utf8), on: observer)
        var (opened, current, selected) = (
            [ConnectionID](), [ConnectionID?](repeating: nil, count: 4), 0
        )
        for packet in packets.prefix(packetsMax) {
            if packet[0] < 0x10 {
                selected = Int(packet[0] & 3)
                if packet[0] & 4 != 0, let connection = current[selected].take() {
                    node.close(connection)
                }
                continue
            }
            let connection =
                current[selected] ?? ConnectionID(rawValue: 4 + 2 * UInt64(opened.count))
            if current[selected] == nil {
                current[selected] = connection
                opened.append(connection)
                node.open(connection, port: .mqtt)
            }
            node.send(packet, on: connection)
            // The first CONNECT waits until the node has created its topics.
            node.run(turns: opened.count == 1 && packet[0] == 0x10 ? 60 : 12)
        }
        for connection in opened { checkOutput(outputs[connection] ?? []) }
        (outputs[observer] ?? []).withUnsafeBytes(checkNATSOutput)
    }

    private static func checkOutput(_ bytes: [UInt8]) {
        for (index, packet) in bytes.withUnsafeBytes({ packets(in: $0) }).enumerated() {
            let size = packet.withUnsafeBytes { try? PacketReader.size(of: $0) }
            invariant(size == packet.count, "the node writes complete packets")
            invariant((packet[0] == 0x20) == (index == 0), "only the first packet is CONNACK")
        }
    }

    private static func checkNATSOutput(_ bytes: UnsafeRawBufferPointer) {
        var offset = 0
        while case .operation(_, let length) = NATSServerScanner.next(
            in: .init(rebasing: bytes[offset...])
        ) {
            offset += length
        }
        invariant(offset == bytes.count, "the input of a NATS client is well-formed")
    }
}
