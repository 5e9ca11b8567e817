import WiberBase

/// An MQTT client that keeps its side of a session as the specification requires.
///
/// It has a retained will, and publishes a retained status after each CONNACK. It leaves a node that
/// does not answer, and then repeats its open publishes on another one.
final class Device {
    /// The choices that stay the same during a run.
    struct Profile {
        var isVersion5 = true
        var isPersistent = false
        /// The QoS of all publishes, which therefore keep their order.
        var qos: UInt8 = 1
        var receiveMax: UInt16 = 100
        /// The time for which the device waits for an answer, in nanoseconds.
        var patience: UInt64 = 30_000_000_000
    }

    private struct Outgoing {
        let packetID: UInt16
        let message: MQTTChecker.Message
        var isReleased = false
    }

    /// The silence after which the device sends PINGREQ, in nanoseconds; its keep alive is 10 seconds.
    private static let pingInterval: UInt64 = 4_000_000_000

    let name: String
    var profile: Profile
    private(set) var isConnected = false

    private let client: SimClient
    private var input: [UInt8] = []
    private var outgoing: [Outgoing] = []
    /// The deliveries with QoS 2 that have no PUBREL yet.
    private var unreleased: Set<UInt16> = []
    private var request: (channel: MQTTChecker.Channel, isSubscribing: Bool)?
    private var will: MQTTChecker.Message?
    private var isPinging = false
    private var lastID: UInt16 = 0
    /// The true times of the last answer, or of the start of the wait for one, and of the last packet sent.
    private var last: (heard: UInt64, sent: UInt64) = (0, 0)

    init(name: String, _ profile: Profile, seed: UInt64) {
        self.name = name
        self.profile = profile
        client = SimClient(name: name, seed: seed)
        client.device = self
    }

    var hasLink: Bool { client.link != nil }
    /// The index of the machine at the other end of the connection.
    var node: Int? { client.link?.ends[1].node }
    /// Whether the device is connected, and all its publishes and requests are complete.
    var isSettled: Bool { isConnected && outgoing.isEmpty && request == nil }
    var mayPublish: Bool { isConnected && outgoing.count < 16 }
    var mayRequest: Bool { isConnected && request == nil }

    private var noProperties: [UInt8] { profile.isVersion5 ? [0] : [] }
    private var isWaiting: Bool { !isSettled || isPinging }

    // MARK: Connections

    /// Tries to connect to a random node.
    func connect(_ world: World) {
        client.reconnect(world)
        guard hasLink else { return }
        let will = world.checker.mqtt.willConnect(self)
        (self.will, input, last.heard) = (will, [], world.now)
        // The flags ask for a retained will with QoS 1.
        let flags: UInt8 = 0x2C | (profile.isPersistent ? 0 : 2)
        var body = DevicePacket.bytes("MQTT") + [profile.isVersion5 ? 5 : 4, flags, 0, 10]
        if profile.isVersion5 {
            body += [8, 0x11] + Array(repeating: profile.isPersistent ? 0xff : 0, count: 4)
            body += [0x21] + DevicePacket.bytes(profile.receiveMax)
        }
        body += DevicePacket.bytes(name) + noProperties
        body += DevicePacket.bytes(will.topic) + DevicePacket.bytes(will.text)
        send(DevicePacket(.connect, body), world)
    }

    /// Ends the connection with DISCONNECT, after which its will need not be published.
    func leave(_ world: World) {
        will?.isRequired = false
        send(DevicePacket(.disconnect), world)
        client.disconnect(world)
    }

    /// Ends the connection without DISCONNECT, and if it `isSilent` also without closing the socket.
    func drop(isSilent: Bool, _ world: World) {
        if isSilent { client.lostConnection(world) } else { client.disconnect(world) }
    }

    func lostConnection(_ world: World) {
        if let will { world.checker.mqtt.didDisconnect(self, will: will) }
        (isConnected, request, isPinging, will) = (false, nil, false, nil)
        if !profile.isPersistent { (outgoing, unreleased) = ([], []) }
    }

    /// Leaves a node that has not answered in time, and keeps a quiet connection alive.
    func tend(_ world: World) {
        if isWaiting, world.now - last.heard > profile.patience {
            drop(isSilent: client.random.chance(perMille: 300), world)
        } else if isConnected, !isPinging, world.now - last.sent > Self.pingInterval {
            ask(DevicePacket(.ping), world) { isPinging = true }
        }
    }

    /// Takes nothing from the socket for `span` nanoseconds.
    func stopReading(for span: UInt64, _ world: World) {
        guard let link = client.link, link.isReading[0] else { return }
        world.network.setReading(false, link, at: 0)
        world.after(span) { $0.network.setReading(true, link, at: 0) }
    }

    // MARK: Operations

    func publish(
        on channel: MQTTChecker.Channel,
        padding: Int = 0,
        replacing earlier: MQTTChecker.Message? = nil,
        _ world: World
    ) {
        let message = world.checker.mqtt.willPublish(self, on: channel, padding: padding)
        message.replaced = earlier
        let publish = Outgoing(packetID: nextID(), message: message)
        ask(packet(for: publish), world) { outgoing.append(publish) }
    }

    /// Publishes a retained message with QoS 0.
    func report(_ world: World) -> MQTTChecker.Message {
        let message = world.checker.mqtt.willReport(self)
        let start = DevicePacket.bytes(message.topic) + noProperties
        send(DevicePacket(.publish, flags: 1, start + message.text.utf8), world)
        return message
    }

    /// Subscribes with QoS 2, or unsubscribes.
    func change(_ channel: MQTTChecker.Channel, isSubscribing: Bool, _ world: World) {
        world.checker.mqtt.willChange(channel, of: self, isSubscribing: isSubscribing)
        let body = DevicePacket.bytes(nextID()) + noProperties + DevicePacket.bytes(channel.filter)
        let packet =
            isSubscribing
            ? DevicePacket(.subscribe, flags: 2, body + [2])
            : DevicePacket(.unsubscribe, flags: 2, body)
        ask(packet, world) { request = (channel, isSubscribing) }
    }

    private func packet(for publish: Outgoing, isRepetition: Bool = false) -> DevicePacket {
        let (message, id) = (publish.message, DevicePacket.bytes(publish.packetID))
        guard !publish.isReleased else { return DevicePacket(.pubrel, flags: 2, id) }
        let flags = profile.qos << 1 | (isRepetition ? 8 : 0) | (message.channel.isRetained ? 1 : 0)
        let start = DevicePacket.bytes(message.topic) + id + noProperties
        return DevicePacket(.publish, flags: flags, start + message.text.utf8)
    }

    /// There are few identifiers, so that each is soon used again.
    private func nextID() -> UInt16 {
        repeat {
            lastID = lastID % UInt16(max(24, 2 * outgoing.count)) + 1
        } while outgoing.contains { $0.packetID == lastID }
        return lastID
    }

    /// Sends a packet that needs an answer, for which `note` makes the device wait.
    private func ask(_ packet: DevicePacket, _ world: World, note: () -> Void) {
        if !isWaiting { last.heard = world.now }
        note()
        send(packet, world)
    }

    private func send(_ packet: DevicePacket, _ world: World) {
        guard let link = client.link, !link.isClosed[0] else { return }
        last.sent = world.now
        record("sent", packet, world)
        world.network.send(.bytes(packet.encoded), on: link, from: 0)
    }

    private func record(_ verb: String, _ packet: DevicePacket, _ world: World) {
        guard world.trace.isVerbose else { return }
        let (id, _, payload) =
            packet.kind == .publish
            ? packet.message(hasProperties: profile.isVersion5) : (packet.number(), 0, packet.body)
        let text = String(
            decoding: payload.filter { $0 >= 0x20 && $0 < 0x7f }.prefix(80),
            as: UTF8.self
        )
        let node = self.node.map { world.machines[$0].name } ?? ""
        let kind = packet.kind.map { "\($0)" } ?? ""
        let facts = [("packet", kind), ("id", "\(id)"), ("text", text), ("at", node)]
        world.trace.record(verb, node: name, facts, world.now)
    }

    // MARK: Input

    func receive(_ bytes: [UInt8], _ world: World) {
        input += bytes
        while hasLink, let packet = DevicePacket(taking: &input) {
            world.statistics.operations += 1
            record("received", packet, world)
            if packet.kind != .publish, packet.kind != .pubrel { last.heard = world.now }
            handle(packet, world)
        }
    }

    private func handle(_ packet: DevicePacket, _ world: World) {
        let id = packet.number()
        switch packet.kind {
        case .connack: accept(packet, world)
        case .publish: take(packet, world)
        case .puback, .pubrec: acknowledge(packet, world)
        case .pubcomp: outgoing.removeAll { $0.packetID == id && $0.isReleased }
        case .pubrel:
            unreleased.remove(id)
            send(DevicePacket(.pubcomp, DevicePacket.bytes(id)), world)
        case .suback, .unsuback:
            let isGranted = packet.body.count == 2 || packet.body.last ?? 0x80 < 0x80
            guard let (channel, isSubscribing) = request.take(), isGranted else {
                return world.checker.require(
                    false,
                    "reply",
                    "\(name) got the answer \(packet.body)"
                )
            }
            world.checker.mqtt.didChange(channel, of: self, isSubscribing: isSubscribing)
        case .pong: isPinging = false
        case .disconnect: client.disconnect(world)
        case .connect, .subscribe, .unsubscribe, .ping, nil:
            world.checker.require(false, "reply", "\(name) got a packet that only clients send")
        }
    }

    private func accept(_ packet: DevicePacket, _ world: World) {
        guard packet.number() & 0xff == 0, let will else { return client.disconnect(world) }
        isConnected = true
        world.checker.mqtt.didConnect(
            self,
            will: will,
            isSessionPresent: packet.body[0] == 1,
            world
        )
        for publish in outgoing { send(self.packet(for: publish, isRepetition: true), world) }
        publish(on: .status, world)
    }

    private func take(_ packet: DevicePacket, _ world: World) {
        let (id, qos, payload) = packet.message(hasProperties: profile.isVersion5)
        if qos < 2 || unreleased.insert(id).inserted {
            world.checker.mqtt.received(
                payload,
                isRetained: packet.flags & 1 != 0,
                by: self,
                from: node,
                world
            )
        }
        if qos > 0 {
            send(DevicePacket(qos == 1 ? .puback : .pubrec, DevicePacket.bytes(id)), world)
        }
    }

    private func acknowledge(_ packet: DevicePacket, _ world: World) {
        // MQTT 5 §4.6: the acknowledgements come in the order of the publishes.
        guard let index = outgoing.firstIndex(where: { !$0.isReleased }),
            outgoing[index].packetID == packet.number(), packet.body.dropFirst(2).first ?? 0 < 0x80
        else {
            return world.checker.require(false, "reply", "\(name) got the answer \(packet.body)")
        }
        world.checker.mqtt.acknowledged(outgoing[index].message, world)
        if packet.kind == .puback {
            outgoing.remove(at: index)
        } else {
            outgoing[index].isReleased = true
            send(self.packet(for: outgoing[index]), world)
        }
    }
}
