import WiberBase
import WiberLog
import WiberNode
import WiberRaft

/// Faults that create holes in WALs, to test repairs that involve several replicas.
struct EntryFaults {
    unowned let world: World

    /// Kills all replicas of a topic, and corrupts a different committed entry on each.
    func rotEverywhere(_ random: inout RandomSource) {
        guard world.damagedMachines.isEmpty, let topic = random.pick(["news", "ids", "same"]),
            let id = world.checker.id(named: topic), let group = world.checker.groups[id]
        else { return }
        let replicas = world.machines.filter { machine in
            group.replicas.contains { $0.node == machine.id }
        }
        let ends = replicas.map { machine -> LogIndex in
            guard let view = machine.core?.inspector.view(of: topic) else { return .zero }
            return min(view.commit, machine.proven[id]?.through ?? .zero)
        }
        guard let end = ends.min() else { return }
        var left = Array(end.rawValue - min(end.rawValue, 12)..<end.rawValue + 1)
        left.shuffle(using: &random)
        var victims: [(machine: Machine, locations: [EntryLocation])] = []
        for machine in replicas {
            let found = left.firstIndex { !locations(id, LogIndex($0), machine).isEmpty }
            guard let found else { return }
            victims.append((machine, locations(id, LogIndex(left.remove(at: found)), machine)))
        }
        for (machine, locations) in victims {
            world.kill(machine.index)
            flip(locations, machine, &random)
        }
    }

    /// Isolates a leader, lets it append entries that cannot commit, and corrupts one of them.
    ///
    /// The node then rejoins a cluster that has different entries at those indexes.
    func rotAlone(_ fault: Fault, _ random: inout RandomSource) {
        let topic = random.pick(["news", "ids", "same"]) ?? "news"
        guard let machineIndex = world.leader(of: topic), let id = world.checker.id(named: topic),
            world.mayDamage(world.machines[machineIndex]), world.machines.count > 1
        else { return }
        let links = world.machines.indices.filter { $0 != machineIndex }.flatMap {
            [($0, machineIndex), (machineIndex, $0)]
        }
        for (from, to) in links { world.network.block(from: from, to: to) }
        world.after(fault.length + 1_500_000_000) { world in
            for (from, to) in links { world.network.unblock(from: from, to: to) }
        }
        let client = SimClient(name: "lone\(fault.number)", seed: random.next())
        client.isIdle = true
        world.clients.append(client)
        client.connect(world, to: machineIndex)
        for step in 1...6 as ClosedRange<UInt64> {
            world.after(step * 40_000_000) { world in
                guard !world.areFaultsOver, client.link != nil else { return }
                client.publish(client.newPublish(topic, world), world)
            }
        }
        var details = random
        world.after(random.draw(280_000_000...350_000_000)) { world in
            let machine = world.machines[machineIndex]
            guard !world.areFaultsOver, let view = machine.core?.inspector.view(of: topic),
                machine.damageCount == 0, world.mayDamage(machine)
            else { return }
            let last = min(view.last.index, machine.proven[id]?.through ?? .zero)
            guard view.commit.next < last else { return }
            let hole = LogIndex(details.draw(view.commit.rawValue + 1...last.rawValue - 1))
            let locations = EntryFaults(world: world).locations(id, hole, machine)
            guard !locations.isEmpty else { return }
            world.kill(machineIndex)
            EntryFaults(world: world).flip(locations, machine, &details)
            world.after(10_000_000) { world in world.start(machineIndex) }
        }
    }

    /// The location of one copy of an entry.
    private struct EntryLocation {
        var path: String
        var range: Range<Int>
    }

    /// The locations of an entry in a machine's WAL.
    private func locations(_ id: GroupID, _ index: LogIndex, _ machine: Machine) -> [EntryLocation]
    {
        guard let chunk = machine.core?.inspector.chunk(id, at: index) else { return [] }
        return machine.disk.paths.filter { $0.hasPrefix("wal/") }.flatMap { path in
            PatternSearch.ranges(of: chunk.bytes, in: machine.disk.file(path)?.bytes ?? []).map {
                EntryLocation(path: path, range: $0)
            }
        }
    }

    private func flip(
        _ locations: [EntryLocation],
        _ machine: Machine,
        _ random: inout RandomSource
    ) {
        machine.isDamaged = true
        machine.damageCount += 1
        for location in locations {
            guard let file = machine.disk.file(location.path) else { continue }
            world.trace.record("damaged", node: machine.name, [("file", location.path)], world.now)
            let offset = location.range.lowerBound + random.index(below: location.range.count)
            file.corrupt(at: offset, [file.bytes[offset] ^ 1 << UInt8(random.draw(0...7))])
        }
    }
}
