import WiberBase
import WiberNode
import WiberShardContext

/// Holds up one write of a device between two nodes, until the device has moved on and written again.
///
/// Random faults rarely do all of that in the right order.
final class Stranding {
    private enum Step { case write, drop, writeAgain, leaderLeaves, leaderReturns, release }

    /// The time after which the connection continues in any case, in nanoseconds.
    private static let lengthMax: UInt64 = 3_000_000_000

    let device: Device
    private let topic: String
    private let leader: Int
    private let links: [Link]
    private let deadline: UInt64
    private var random: RandomSource
    private var steps: ArraySlice<Step>

    /// Stalls the connection from the device's node to a leader, unless that node is the leader.
    init?(_ device: Device, seed: UInt64, _ world: World) {
        random = RandomSource(seed: seed)
        topic = random.chance(perMille: 500) ? MQTTChecker.queue : MQTTChecker.retained
        guard let node = device.node, let leader = world.leader(of: topic), leader != node else {
            return nil
        }
        (self.device, self.leader, deadline) = (device, leader, world.now + Self.lengthMax)
        links = Self.links(between: node, leader, world)
        // A leader that leaves and returns has forgotten the tokens.
        let detour: [Step] = topic == MQTTChecker.retained ? [.leaderLeaves, .leaderReturns] : []
        steps = ([.write, .drop, .writeAgain] + detour + [.release])[...]
        Self.stall(links, until: deadline, world)
    }

    /// Takes the next step if the one before has ended, and returns whether any is left.
    func advance(_ world: World) -> Bool {
        guard let step = steps.first, world.now < deadline else { return false }
        if step != .drop, step != .write, !device.isSettled { return true }
        switch step {
        case .write, .writeAgain: write(world)
        case .drop: if device.hasLink { device.drop(isSilent: false, world) }
        case .leaderLeaves:
            let others = world.machines.indices.filter { other in
                !(links.first?.ends.contains { $0.node == other } ?? true)
            }
            transfer(to: random.pick(others) ?? leader, world)
        case .leaderReturns:
            guard world.leader(of: topic) ?? leader != leader else { return true }
            transfer(to: leader, world)
        case .release:
            guard world.leader(of: topic) == leader else { return true }
            Self.stall(links, until: world.now, world)
        }
        steps.removeFirst()
        return true
    }

    private func write(_ world: World) {
        guard device.mayRequest, device.mayPublish else { return }
        guard topic == MQTTChecker.queue else { return device.publish(on: .state, world) }
        let missing = Fleet.dataChannels.filter { !world.checker.mqtt.isSubscribed(device, to: $0) }
        let channel = random.pick(missing)
        device.change(channel ?? .alarms, isSubscribing: channel != nil, world)
    }

    private func transfer(to machineIndex: Int, _ world: World) {
        let command = AdminCommand.transfer(topic: topic, node: world.machines[machineIndex].name)
        world.handle(leader, .admin(1 << 48, command))
    }

    /// Returns the connections between two machines.
    static func links(between one: Int, _ other: Int, _ world: World) -> [Link] {
        world.network.links.filter { Set($0.ends.map(\.node)) == [one, other] }
    }

    /// Holds up the bytes of some connections in both directions.
    static func stall(_ links: [Link], until end: UInt64, _ world: World) {
        for link in links {
            link.stalledUntil = end
            world.at(end) { world in
                for side in 0...1 { world.network.releaseHeld(link, side) }
            }
        }
    }
}
