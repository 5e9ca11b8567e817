import Testing
import WiberAuth
import WiberBase
import WiberShardContext

/// An MQTT client that keeps its side of a session as the specification requires.
final class Device {
    struct Message: Equatable {
        let topic: String
        let payload: String
        let qos: UInt8
        let isRetained: Bool
        let isDuplicate: Bool
        let packetID: UInt16
    }

    /// The messages that the application has got, so without the repetitions of QoS 2.
    private(set) var messages: [Message] = []
    /// The flag and the reason code of the current connection's CONNACK.
    private(set) var connack: (isSessionPresent: Bool, code: UInt8)?
    private(set) var disconnectCode: UInt8?
    /// The reason codes of all SUBACK and UNSUBACK packets.
    private(set) var granted: [UInt8] = []
    /// The reason codes of all PUBACK and PUBREC packets.
    private(set) var publishCodes: [UInt8] = []
    /// The publishes that are not complete, oldest first.
    private(set) var unfinished: [(id: UInt16, packet: [UInt8], isReleased: Bool)] = []
    /// The deliveries with QoS 2 that have no PUBREL yet.
    private(set) var unreleased: Set<UInt16> = []
    /// The kinds of packets that get no answer, by their type.
    var ignored: Set<UInt8> = []
    /// In seconds.
    var sessionExpiry: UInt32
    var receiveMax: UInt16 = 100
    var packetSizeMax: UInt32 = 1 << 27
    /// The delay is in seconds.
    var will: (topic: String, delay: UInt32)?
    var user: String?
    var port = ClientPort.mqtt
    /// The protocol level: 5, 4 for MQTT 3.1.1, or 0x84 for a bridge of Mosquitto.
    var level: UInt8 = 5
    /// The user properties of each publish.
    var userProperties: [(name: String, value: String)] = []

    private unowned let harness: NodeHarness
    private let id: String
    private var client: TestClient?
    private var lastID: UInt16 = 0

    init(_ id: String, _ harness: NodeHarness, sessionExpiry: UInt32 = 3_600) {
        self.id = id
        self.harness = harness
        self.sessionExpiry = sessionExpiry
    }

    var payloads: [String] { messages.map(\.payload) }
    var isClosed: Bool { client?.isClosed != false }
    var isConnected: Bool { !isClosed && connack?.code == 0 }
    var node: Int? { client?.node }
    private var noProperties: [UInt8] { level == 5 ? [0] : [] }

    // MARK: Connections

    func beginConnecting(to nodeIndex: Int, isCleanStart: Bool = false) {
        let client = harness.connect(to: nodeIndex, port: port)
        (client.rawInput, self.client, connack, disconnectCode) = ([], client, nil, nil)
        let flags: UInt8 =
            (isCleanStart ? 2 : 0) | (will == nil ? 0 : 0x0C) | (user == nil ? 0 : 0xC0)
        var body = Self.text("MQTT") + [level, flags, 0, 0]
        if level == 5 {
            body += [13, 0x27] + Self.number(packetSizeMax) + [0x11] + Self.number(sessionExpiry)
            body += [0x21] + Self.number(receiveMax)
        }
        body += Self.text(id)
        if let will {
            body += [5, 0x18] + Self.number(will.delay) + Self.text(will.topic) + Self.text(id)
        }
        if let user { body += Self.text(user) + Self.text("pw") }
        send(0x10, body)
        poll(client)
    }

    @discardableResult
    func connect(to nodeIndex: Int, isCleanStart: Bool = false) -> Device {
        beginConnecting(to: nodeIndex, isCleanStart: isCleanStart)
        #expect(harness.run { connack != nil } && isConnected)
        return self
    }

    func beginDisconnecting() { send(0xE0, []) }

    /// Ends the connection with DISCONNECT.
    func disconnect() {
        beginDisconnecting()
        #expect(harness.run { isClosed })
    }

    /// Ends the connection without DISCONNECT.
    func drop() { if let client { harness.disconnect(client) } }

    // MARK: Operations

    /// Subscribes, where `options` has the QoS in its lowest two bits.
    @discardableResult
    func subscribe(_ filter: String, _ options: UInt8 = 1) -> Device {
        request(0x82, Self.text(filter) + [options])
        return self
    }

    func subscribe(all filters: [String], _ options: UInt8 = 1) {
        request(0x82, filters.flatMap { Self.text($0) + [options] })
    }

    func beginSubscribing(_ filter: String) { beginSubscribing(all: [filter], 1) }

    func beginSubscribing(all filters: [String], _ options: UInt8) {
        send(0x82, Self.number(nextID()) + [0] + filters.flatMap { Self.text($0) + [options] })
    }

    func unsubscribe(_ filter: String) { request(0xA2, Self.text(filter)) }

    private func request(_ first: UInt8, _ body: [UInt8]) {
        let count = granted.count
        send(first, Self.number(nextID()) + noProperties + body)
        #expect(harness.run { granted.count > count })
    }

    /// Starts a publish; `expiry` is in seconds.
    func beginPublishing(
        _ topic: String,
        _ payload: String,
        qos: UInt8 = 1,
        retain: Bool = false,
        expiry: UInt32? = nil
    ) {
        let id = nextID()
        var body = Self.text(topic) + (qos > 0 ? Self.number(id) : [])
        var properties = expiry.map { [2] + Self.number($0) } ?? []
        for (name, value) in userProperties {
            properties += [0x26] + Self.text(name) + Self.text(value)
        }
        if level == 5 { body += Self.packet(0, properties).dropFirst() }
        let packet = Self.packet(0x30 | qos << 1 | (retain ? 1 : 0), body + payload.utf8)
        if qos > 0 { unfinished.append((id, packet, false)) }
        if let client, isConnected { harness.send(client, packet) }
    }

    /// Publishes, and waits until the message has reached its subscribers.
    func publish(
        _ topic: String,
        _ payloads: String...,
        qos: UInt8 = 1,
        retain: Bool = false,
        expiry: UInt32? = nil
    ) {
        for payload in payloads {
            beginPublishing(topic, payload, qos: qos, retain: retain, expiry: expiry)
        }
        #expect(harness.run { unfinished.isEmpty })
        harness.run(for: .milliseconds(100))
    }

    /// Sends publishes with QoS 0 in one piece.
    func publishTogether(_ topic: String, _ payloads: [String]) {
        let start = Self.text(topic) + noProperties
        guard let client else { return }
        harness.send(client, payloads.flatMap { Self.packet(0x30, start + $0.utf8) })
    }

    func acknowledge(_ message: Message) { send(0x40, Self.number(message.packetID)) }

    // MARK: Input

    private func poll(_ own: TestClient) {
        harness.after(.milliseconds(2)) { [self] _ in
            guard client === own else { return }
            while let (first, body) = Self.takePacket(from: &own.rawInput) { handle(first, body) }
            if !own.isClosed { poll(own) }
        }
    }

    private func handle(_ first: UInt8, _ body: [UInt8]) {
        let id = body.count < 2 ? 0 : UInt16(body[0]) << 8 | UInt16(body[1])
        let code = body.count > 2 ? body[2] : 0
        guard first >> 4 == 3 || !ignored.contains(first >> 4) else { return }
        switch first >> 4 {
        case 2: resume(isSessionPresent: body[0] == 1, code: body[1])
        case 3: receive(first, body)
        case 4, 7:
            if first >> 4 == 4 { publishCodes.append(code) }
            unfinished.removeAll { $0.id == id }
        case 5:
            publishCodes.append(code)
            guard code < 0x80 else { return unfinished.removeAll { $0.id == id } }
            for index in unfinished.indices where unfinished[index].id == id {
                unfinished[index].isReleased = true
            }
            send(0x62, Self.number(id))
        case 6:
            unreleased.remove(id)
            send(0x70, Self.number(id))
        case 11 where level != 5: granted.append(0)
        case 9, 11: granted += body[(2 + noProperties.count)...]
        case 14: disconnectCode = body[0]
        case _: Issue.record("unexpected packet \(first)")
        }
    }

    private func resume(isSessionPresent: Bool, code: UInt8) {
        connack = (isSessionPresent, code)
        guard code == 0, let client else { return }
        if !isSessionPresent { unreleased = [] }
        for (id, packet, isReleased) in unfinished {
            harness.send(
                client,
                isReleased ? Self.packet(0x62, Self.number(id)) : [packet[0] | 8] + packet[1...]
            )
        }
    }

    private func receive(_ first: UInt8, _ body: [UInt8]) {
        let (qos, topicEnd) = (first >> 1 & 3, 2 + Int(body[1]))
        let id = qos == 0 ? 0 : UInt16(body[topicEnd]) << 8 | UInt16(body[topicEnd + 1])
        let propertiesStart = topicEnd + (qos == 0 ? 0 : 2)
        let payloadStart = propertiesStart + (level == 5 ? 1 + Int(body[propertiesStart]) : 0)
        let message = Message(
            topic: String(decoding: body[2..<topicEnd], as: UTF8.self),
            payload: String(
                decoding: body[payloadStart...],
                as: UTF8.self
            ),
            qos: qos,
            isRetained: first & 1 != 0,
            isDuplicate: first & 8 != 0,
            packetID: id
        )
        if qos < 2 || unreleased.insert(id).inserted { messages.append(message) }
        if qos > 0, !ignored.contains(3) { send(qos == 1 ? 0x40 : 0x50, Self.number(id)) }
    }

    // MARK: Encoding

    private func nextID() -> UInt16 {
        // Few identifiers, so that they are used again soon.
        repeat {
            lastID = lastID % UInt16(max(16, 2 * unfinished.count)) + 1
        } while unfinished.contains { $0.id == lastID }
        return lastID
    }

    private func send(_ first: UInt8, _ body: [UInt8]) {
        if let client { harness.send(client, Self.packet(first, body)) }
    }

    private static func number(_ value: some FixedWidthInteger) -> [UInt8] {
        withUnsafeBytes(of: value.bigEndian) { Array($0) }
    }

    private static func text(_ text: String) -> [UInt8] {
        number(UInt16(text.utf8.count)) + text.utf8
    }

    private static func packet(_ first: UInt8, _ body: [UInt8]) -> [UInt8] {
        var (packet, length) = ([first], body.count)
        repeat {
            packet.append(UInt8(length & 0x7f) | (length > 0x7f ? 0x80 : 0))
            length >>= 7
        } while length > 0
        return packet + body
    }

    private static func takePacket(from input: inout [UInt8]?) -> (first: UInt8, body: [UInt8])? {
        guard let bytes = input, let last = bytes.dropFirst().firstIndex(where: { $0 < 0x80 })
        else { return nil }
        let end = last + 1 + bytes[1...last].reversed().reduce(0) { $0 << 7 | Int($1 & 0x7f) }
        guard end <= bytes.count else { return nil }
        input = Array(bytes[end...])
        return (bytes[0], Array(bytes[(last + 1)..<end]))
    }
}

extension NodeHarness {
    /// A ready cluster whose nodes have an MQTT port.
    static func mqtt(
        nodes: Int = 3,
        seed: UInt64 = 1,
        _ change: (inout Options) -> Void = { _ in }
    ) -> NodeHarness {
        var options = Options()
        (options.nodes, options.seed, options.mqtt) = (nodes, seed, MQTTSettings())
        change(&options)
        let harness = NodeHarness(options)
        #expect(harness.machines.indices.allSatisfy(harness.becomesReady))
        return harness
    }

    /// A connected client whose session ends with its connection.
    func device(_ id: String, at nodeIndex: Int = 0) -> Device {
        Device(id, self, sessionExpiry: 0).connect(to: nodeIndex)
    }

    /// The numbers of the consumers and of the messages that MQTT's sessions have.
    func mqttBacklog(at nodeIndex: Int = 0) -> (consumers: Int?, messages: Int?) {
        let client = connect(to: nodeIndex)
        say(client, "CONNECT {\"verbose\":false}\r\nSUB _INBOX.\(client.name) 1")
        let info = call(client, "STREAM.INFO.$MQTT_msgs")
        func number(_ name: String) -> Int? {
            info.firstRange(of: "\"\(name)\":").flatMap {
                Int(info[$0.upperBound...].prefix(while: \.isNumber))
            }
        }
        return (number("consumer_count"), number("messages"))
    }
}
