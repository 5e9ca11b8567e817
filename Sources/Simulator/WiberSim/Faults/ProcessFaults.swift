import WiberBase
import WiberLog
import WiberNode
import WiberPeerProtocol
import WiberReplica
import WiberShardContext

/// Kills, pauses and restarts processes, and cuts their power.
struct ProcessFaults {
    unowned let world: World

    func endProcess(_ machineIndex: Int, _ fault: Fault, _ end: (World) -> Void) {
        world.machines[machineIndex].downFaults += 1
        end(world)
        world.after(fault.length) { world in
            world.machines[machineIndex].downFaults = max(
                0,
                world.machines[machineIndex].downFaults - 1
            )
            world.start(machineIndex)
        }
    }

    /// Cuts the power at once, during a write, or just after a restart.
    func cutPower(_ machineIndex: Int, _ fault: Fault, _ random: inout RandomSource) {
        switch random.draw(0...9) {
        case 0...2: cutPowerAfterStart(machineIndex, fault, &random)
        case 3...6:
            whenWriting(
                machineIndex,
                aHardState: true,
                until: world.now + 2_000_000_000
            ) { world in
                guard !world.areFaultsOver else { return }
                endProcess(machineIndex, fault) { $0.cutPower(machineIndex) }
            }
        default: endProcess(machineIndex, fault) { $0.cutPower(machineIndex) }
        }
    }

    /// Restarts a node several times while the other nodes' disks hang.
    ///
    /// Each process forwards publishes, and the last one receives the replies to all of them
    /// (docs/design/publishing.md#forwarding).
    func crashLoop(_ machineIndex: Int, _ random: inout RandomSource) {
        let uptime = random.draw(50_000_000...200_000_000)
        let restarts: UInt64 = 3
        for other in world.machines.indices where other != machineIndex {
            world.machines[other].isDiskHung = true
            world.after(restarts * uptime) { $0.releaseDisk(other) }
        }
        for number in 0..<restarts {
            let client = SimClient(name: "l\(number)-\(world.now)", seed: random.next())
            client.isIdle = true
            world.clients.append(client)
            world.after(number * uptime) { world in
                guard !world.areFaultsOver else { return }
                world.kill(machineIndex)
                world.start(machineIndex)
                client.connect(world, to: machineIndex)
                guard client.link != nil else { return }
                for topic in world.settings.topics {
                    client.publish(client.newPublish(topic, world), world)
                }
            }
        }
    }

    /// Triggers a pending `crashInWrite` fault, if a write to a peer has two appends of one group.
    ///
    /// The process dies when the socket has taken only the first append, so the follower may have
    /// an entry without the next one of the same turn.
    ///
    /// - Returns: Whether the process has crashed.
    func crashInWrite(_ bytes: [UInt8], to connection: ConnectionID, on machineIndex: Int) -> Bool {
        guard let fault = world.writeCrashes[machineIndex], fault.kind == .crashInWrite,
            let (link, side) = world.machines[machineIndex].links[connection.rawValue],
            link.isPeerLink, side == 0, let frame = Self.secondAppend(in: bytes)
        else { return false }
        world.writeCrashes[machineIndex] = nil
        let end = frame.lowerBound + world.random.index(below: frame.count)
        world.network.write(machineIndex, connection, Array(bytes[..<end]))
        endProcess(machineIndex, fault) { $0.kill(machineIndex) }
        return true
    }

    /// The first append that follows another one of its group.
    ///
    /// The few other Raft messages that promise only a term count as appends.
    private static func secondAppend(in bytes: [UInt8]) -> Range<Int>? {
        var groups: Set<GroupID> = []
        var found: Range<Int>?
        bytes.withUnsafeBytes { raw in
            FrameWalk.forEach(in: raw) { kind, frame, body in
                guard found == nil, kind == .raft,
                    let peek = RaftPeek(UnsafeRawBufferPointer(rebasing: raw[body])),
                    case .term = peek.promise
                else { return }
                if !groups.insert(peek.group).inserted { found = frame }
            }
        }
        return found
    }

    /// Triggers a pending `cutAtInstall` fault, after the machine has installed a snapshot.
    func cutPowerAfterInstall(_ machine: Machine) {
        guard let (wait, length) = machine.cutAfterInstall else { return }
        machine.cutAfterInstall = nil
        let machineIndex = machine.index
        world.after(wait) { world in
            guard !world.areFaultsOver else { return }
            world.machines[machineIndex].downFaults += 1
            world.cutPower(machineIndex)
            world.after(length) { world in
                world.machines[machineIndex].downFaults = max(
                    0,
                    world.machines[machineIndex].downFaults - 1
                )
                world.start(machineIndex)
            }
        }
    }

    /// Kills the process, and cuts the power just after the next process has recovered from the
    /// page cache.
    private func cutPowerAfterStart(
        _ machineIndex: Int,
        _ fault: Fault,
        _ random: inout RandomSource
    ) {
        let start = random.draw(1_000_000...20_000_000)
        let cut = start + random.draw(0...20_000_000)
        whenWriting(machineIndex, aHardState: false, until: world.now + 500_000_000) { world in
            guard !world.areFaultsOver else { return }
            world.kill(machineIndex)
            world.after(start) { world in world.start(machineIndex) }
            world.after(cut) { world in
                guard !world.areFaultsOver else { return }
                ProcessFaults(world: world).endProcess(machineIndex, fault) {
                    $0.cutPower(machineIndex)
                }
            }
        }
    }

    /// Runs `action` as soon as the machine is writing to its log, or at `end`.
    private func whenWriting(
        _ machineIndex: Int,
        aHardState isHard: Bool,
        until end: UInt64,
        _ action: @escaping World.Action
    ) {
        if let job = world.machines[machineIndex].logJob, !isHard || job.hasHardState {
            return action(world)
        }
        guard world.now < end else { return action(world) }
        world.after(100_000) { world in
            ProcessFaults(world: world).whenWriting(
                machineIndex,
                aHardState: isHard,
                until: end,
                action
            )
        }
    }
}
