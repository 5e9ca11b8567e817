import WiberBase
import WiberNode

/// The MQTT devices, and the checks at the end of a run.
final class Fleet {
    static let dataChannels: [MQTTChecker.Channel] = [.readings, .alarms, .commands]

    private var random: RandomSource
    private var devices: [Device] = []
    /// The devices that have left for good.
    private var gone: Set<String> = []
    private var stranding: Stranding?

    /// Starts the devices.
    init(in world: World) {
        random = RandomSource(seed: world.random.next())
        for number in 1...6 {
            var profile = Device.Profile()
            (profile.isVersion5, profile.isPersistent) = (random.chance(perMille: 500), number <= 4)
            profile.qos = number.isMultiple(of: 2) ? 2 : 1
            profile.receiveMax = random.pick([2, 10, 100]) ?? 100
            profile.patience =
                random.draw(500_000_000...4_000_000_000) + 16
                * world.settings.network.delay.upperBound
            add(Device(name: "d\(number)", profile, seed: random.next()), world)
        }
    }

    private func add(_ device: Device, _ world: World) {
        devices.append(device)
        keep(device, world)
    }

    private func keep(_ device: Device, _ world: World) {
        world.after(random.draw(1_000_000...300_000_000)) { [self] world in
            guard !gone.contains(device.name) else { return }
            if world.areFaultsOver { device.profile.patience = Device.Profile().patience }
            if device.hasLink { device.tend(world) } else { device.connect(world) }
            if let stranding, stranding.device === device {
                if world.areFaultsOver || !stranding.advance(world) { self.stranding = nil }
            } else if device.isConnected, !world.areFaultsOver {
                act(device, world)
            }
            keep(device, world)
        }
    }

    private func act(_ device: Device, _ world: World) {
        let checker = world.checker.mqtt
        // The first device stays in the shared subscription, so that every job has a receiver.
        let lasting: [MQTTChecker.Channel] =
            device === devices.first ? [.status, .jobs] : [.status]
        if device.mayRequest,
            let missing = lasting.first(where: { !checker.isSubscribed(device, to: $0) })
        {
            return device.change(missing, isSubscribing: true, world)
        }
        switch random.draw(0...99) {
        case 0..<35:
            for _ in 0..<random.draw(1...4) where device.mayPublish {
                let channel = random.pick(Self.dataChannels + [.state, .jobs]) ?? .state
                device.publish(on: channel, padding: Int(random.draw(0...120)), world)
            }
        case 35..<50:
            guard device.mayRequest, let channel = random.pick(Self.dataChannels + [.jobs]),
                !lasting.contains(channel)
            else { return }
            let isSubscribed = checker.isSubscribed(device, to: channel)
            guard !isSubscribed || random.chance(perMille: 300) else { return }
            device.change(channel, isSubscribing: !isSubscribed, world)
        case 50..<52: device.stopReading(for: random.draw(100_000_000...3_000_000_000), world)
        case 52: device.leave(world)
        case 53...54: device.drop(isSilent: random.chance(perMille: 500), world)
        case 55...59 where stranding == nil && device.profile.isPersistent:
            stranding = Stranding(device, seed: random.next(), world)
        default: break
        }
    }

    // MARK: The end of a run

    /// Checks that a converged cluster delivers all that it owes, and then keeps nothing.
    func finish(_ world: World) {
        guard settle(world) else { return }
        // A write that was held up has had time to land, and must not have undone a subscription.
        publishEverywhere(world)
        guard settle(world) else { return }
        let visitor = Device(name: "visitor", Device.Profile(), seed: random.next())
        add(visitor, world)
        for channel in [MQTTChecker.Channel.state, .status] where settle(world) {
            visitor.change(channel, isSubscribing: true, world)
        }
        let checker = world.checker.mqtt
        require("retained messages", world) { checker.wrongRetained(at: visitor) }
        checkDeferred(of: visitor, world)
        holdUpReading(world)
        for device in devices where !device.profile.isPersistent {
            gone.insert(device.name)
            if device.hasLink { device.leave(world) }
        }
        devices.removeAll { gone.contains($0.name) }
        publishEverywhere(world)
        guard settle(world) else { return }
        require("MQTT liveness", world) {
            let queue = MQTTChecker.queue
            let count = world.leader(of: queue).flatMap {
                world.machines[$0].core?.inspector.view(of: queue)?.messages
            }
            return count == 0 ? nil : "\(queue) keeps \(count ?? 0) messages that no session needs"
        }
    }

    /// Checks that a retained message with QoS 0 is committed by itself, and that no read misses it.
    private func checkDeferred(of device: Device, _ world: World) {
        let topic = MQTTChecker.retained
        func term() -> Term? {
            world.leader(of: topic).flatMap {
                world.machines[$0].core?.inspector.view(of: topic)?.term
            }
        }
        // An election may lose such a message.
        guard let first = term() else { return }
        func report() -> MQTTChecker.Message? {
            guard device.mayRequest else { return nil }
            let message = device.report(world)
            let isRouted = world.run(within: Simulation.recoveryTimeout) {
                message.holders.contains(device.name)
            }
            return isRouted ? message : nil
        }
        guard let unread = report() else { return }
        require("retained messages", world) {
            let isSolved = unread.holders.contains(topic) || term() != first
            return isSolved ? nil : "\(unread.label) is delivered, but not committed"
        }
        guard let newest = report(), device.mayRequest else { return }
        device.change(.state, isSubscribing: true, world)
        require("retained messages", world) {
            let hasLeft = device.mayRequest && !world.checker.mqtt.isSubscribed(device, to: .state)
            let isSolved = newest.wasSentAsRetained || hasLeft || term() != first
            return isSolved ? nil : "a new subscription has missed the retained \(newest.label)"
        }
    }

    /// Holds up a retained message with QoS 0, until a device on another node has replaced it.
    private func holdUpReading(_ world: World) {
        guard world.checker.level >= .release05, settle(world),
            let leader = world.leader(of: MQTTChecker.retained),
            let sensor = devices.first(where: { $0.node != leader }), let node = sensor.node,
            let other = devices.first(where: { $0.node != node })
        else { return }
        // The sensor's node has the reading after this time, whatever the error of its clock.
        let pause: UInt64 = 200_000_000 + 4 * world.settings.network.delay.upperBound
        let end: UInt64 = world.now + 5 * pause
        Stranding.stall(Stranding.links(between: node, leader, world), until: end, world)
        let reading = sensor.report(world)
        world.run(until: world.now + pause)
        if other.mayPublish { other.publish(on: .state, replacing: reading, world) }
        world.run(until: end + 5 * pause)
        _ = settle(world)
    }

    private func publishEverywhere(_ world: World) {
        for device in devices where device.isConnected {
            for channel in Self.dataChannels + [.jobs] { device.publish(on: channel, world) }
        }
    }

    /// Waits until all devices are connected and have all their messages.
    private func settle(_ world: World) -> Bool {
        require("MQTT liveness", world) {
            devices.first { !$0.isSettled }.map { "\($0.name) still waits for an answer" }
        }
        require("MQTT deliveries", world) { world.checker.mqtt.missingDelivery }
        return world.run(within: Simulation.recoveryTimeout) { devices.allSatisfy(\.isSettled) }
    }

    /// Fails a check unless `problem` ends in time.
    private func require(_ check: String, _ world: World, _ problem: () -> String?) {
        let isSolved = world.run(within: 2 * Simulation.recoveryTimeout) { problem() == nil }
        world.checker.require(isSolved, check, problem() ?? "")
    }
}
