import WiberBase
import WiberLog
import WiberNode
import WiberShardContext

/// Injects the planned faults.
///
/// Each fault's own seed determines its victim and details.
extension World {
    func schedule(_ plan: FaultPlan) {
        for fault in plan.faults {
            at(fault.at) { world in
                guard !world.areFaultsOver else { return }
                world.begin(fault)
            }
        }
    }

    private func begin(_ fault: Fault) {
        var random = RandomSource(seed: fault.seed)
        guard let machineIndex = victim(&random, fault.kind) else { return }
        statistics.faults += 1
        trace.note(.fault, machineIndex, UInt64(fault.number), fault.length, now)
        trace.record(
            "fault",
            node: machines[machineIndex].name,
            [("kind", fault.kind.rawValue), ("number", "\(fault.number)")],
            now
        )
        switch fault.kind {
        case .kill: endProcess(machineIndex, fault) { $0.kill(machineIndex) }
        case .powerCut:
            switch random.draw(0...9) {
            case 0...2: cutPowerAfterStart(machineIndex, fault, &random)
            case 3...6:
                whenWriting(machineIndex, aHardState: true, until: now + 2_000_000_000) { world in
                    guard !world.areFaultsOver else { return }
                    world.endProcess(machineIndex, fault) { $0.cutPower(machineIndex) }
                }
            default: endProcess(machineIndex, fault) { $0.cutPower(machineIndex) }
            }
        case .powerCutAll:
            for machineIndex in machines.indices {
                endProcess(machineIndex, fault) { $0.cutPower(machineIndex) }
            }
        case .crashAtEffect: machines[machineIndex].effectsUntilCrash = Int(random.draw(0...60))
        case .crashLoop: crashLoop(machineIndex, &random)
        case .shutdown: handle(machineIndex, .shutdown)
        case .pause:
            pause(machineIndex)
            after(fault.length) { $0.resume(machineIndex) }
        case .isolate, .oneWay, .split, .partial: partition(fault, machineIndex, &random)
        case .reset: resetSome(machineIndex, &random)
        case .stall: stallSome(machineIndex, fault, &random)
        case .slowDisk, .hungDisk, .failedSync, .fullDisk, .unreadable:
            injectDiskFault(fault, machines[machineIndex], &random)
        case .clockJump: stepClock(fault, machineIndex, &random)
        case .cutAtInstall:
            for machine in machines {
                machine.cutAfterInstall = (random.draw(0...30_000_000), fault.length)
            }
        case .transfer:
            let topic = random.pick(settings.topics) ?? "news"
            let node = machines[random.index(below: machines.count)].name
            handle(machineIndex, .admin(UInt64(fault.number), .transfer(topic: topic, node: node)))
        case .move: move(fault, machineIndex, &random)
        case .scratch: scratch(fault, machineIndex, &random)
        case .drain: drain(fault, machineIndex, &random)
        case .purge: purge(fault, machineIndex, &random)
        case .remove: remove(fault, machineIndex, &random)
        case .idleExpiry: useIdleTopic(fault, machineIndex, &random)
        case .backup: backUp(fault, machineIndex, &random)
        case .quota: limitDisk(fault, machineIndex, &random)
        case .addNode, .removeNode, .replaceNode, .loseNode:
            changeNodes(fault, machineIndex, &random)
        case .upgrade: changeRelease(machines[machineIndex], to: .testing)
        case .downgrade: changeRelease(machines[machineIndex], to: .supported)
        case .rot, .staleSector, .misdirected, .lostEnd, .lostFile, .wipe:
            damage(fault, machines[machineIndex], &random)
        case .lostPromise:
            LostWrites(self, victim: machines[machineIndex], &random)?.loseFile(&random)
        case .lostTail:
            LostWrites(self, victim: machines[machineIndex], &random)?.loseTail(fault, &random)
        case .lostFounder: loseFounder(until: now + 2_000_000_000)
        case .rotEverywhere: rotEverywhere(&random)
        case .rotAlone: rotAlone(fault, &random)
        }
    }

    /// Chooses the machine that a fault hits, preferably a leader.
    ///
    /// While one machine has unrepaired damage, no other machine is damaged.
    private func victim(_ random: inout RandomSource, _ kind: Fault.Kind) -> Int? {
        let there = members.map(\.index)
        let drawn = there.isEmpty ? 0 : there[random.index(below: there.count)]
        if kind.isDamage {
            // A node that has never joined counts as lost, and the cluster tolerates only one loss.
            guard settings.scenario == .wipes || members.allSatisfy(\.hasFormed),
                settings.spares == 0 || canSpareOne
            else {
                return nil
            }
            let damaged = damagedMachines
            if damaged.count > 1 { return nil }
            if let first = damaged.first { return first.index }
        }
        let topic = random.pick(settings.topics) ?? "news"
        guard random.chance(perMille: 600), let leader = leader(of: topic) else { return drawn }
        return leader
    }

    func endProcess(_ machineIndex: Int, _ fault: Fault, _ end: (World) -> Void) {
        machines[machineIndex].downFaults += 1
        end(self)
        after(fault.length) { world in
            world.machines[machineIndex].downFaults = max(
                0,
                world.machines[machineIndex].downFaults - 1
            )
            world.start(machineIndex)
        }
    }

    /// Restarts a node several times while the other nodes' disks hang.
    ///
    /// Each process forwards publishes, and the last one receives the replies to all of them
    /// (docs/invariants.md, "Forwarding").
    func crashLoop(_ machineIndex: Int, _ random: inout RandomSource) {
        let uptime = random.draw(50_000_000...200_000_000)
        let restarts: UInt64 = 3
        for other in machines.indices where other != machineIndex {
            machines[other].isDiskHung = true
            after(restarts * uptime) { $0.releaseDisk(other) }
        }
        for number in 0..<restarts {
            let client = SimClient(name: "l\(number)-\(now)", seed: random.next())
            client.isIdle = true
            clients.append(client)
            after(number * uptime) { world in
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

    /// Triggers a pending `cutAtInstall` fault, after the machine has installed a snapshot.
    func cutPowerAfterInstall(_ machine: Machine) {
        guard let (wait, length) = machine.cutAfterInstall else { return }
        machine.cutAfterInstall = nil
        let machineIndex = machine.index
        after(wait) { world in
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
        whenWriting(machineIndex, aHardState: false, until: now + 500_000_000) { world in
            guard !world.areFaultsOver else { return }
            world.kill(machineIndex)
            world.after(start) { world in world.start(machineIndex) }
            world.after(cut) { world in
                guard !world.areFaultsOver else { return }
                world.endProcess(machineIndex, fault) { $0.cutPower(machineIndex) }
            }
        }
    }

    /// Runs `action` as soon as the machine is writing to its log, or at `end`.
    private func whenWriting(
        _ machineIndex: Int,
        aHardState isHard: Bool,
        until end: UInt64,
        _ action: @escaping Action
    ) {
        if let job = machines[machineIndex].logJob, !isHard || job.hasHardState {
            return action(self)
        }
        guard now < end else { return action(self) }
        after(100_000) { world in
            world.whenWriting(machineIndex, aHardState: isHard, until: end, action)
        }
    }

    // MARK: Network

    private func partition(_ fault: Fault, _ machineIndex: Int, _ random: inout RandomSource) {
        var pairs: [(Int, Int)] = []
        let others = machines.indices.filter { $0 != machineIndex }
        switch fault.kind {
        case .oneWay:
            let isOut = random.chance(perMille: 500)
            for other in others where random.chance(perMille: 700) {
                pairs.append(isOut ? (machineIndex, other) : (other, machineIndex))
            }
        case .split:
            let sides = machines.indices.map { _ in random.chance(perMille: 500) }
            for one in machines.indices {
                for other in machines.indices where sides[one] != sides[other] {
                    pairs.append((one, other))
                }
            }
        case .partial:
            for one in machines.indices {
                for other in machines.indices.dropFirst(one + 1)
                where random.chance(perMille: 400) {
                    pairs += [(one, other), (other, one)]
                }
            }
        case .isolate, .kill, .crashAtEffect, .powerCut, .powerCutAll, .pause, .shutdown, .reset,
            .stall, .slowDisk, .hungDisk, .failedSync, .fullDisk, .unreadable, .clockJump,
            .transfer, .move, .scratch, .drain, .purge, .remove, .cutAtInstall, .rot, .addNode,
            .removeNode, .replaceNode, .loseNode, .upgrade, .downgrade, .idleExpiry, .backup,
            .quota,
            .staleSector, .misdirected, .lostEnd, .lostFile, .wipe, .lostPromise, .lostFounder,
            .rotEverywhere, .rotAlone, .crashLoop, .lostTail:
            for other in others { pairs += [(machineIndex, other), (other, machineIndex)] }
        }
        for (from, to) in pairs { block(from: from, to: to) }
        after(fault.length) { world in
            for (from, to) in pairs { world.unblock(from: from, to: to) }
        }
    }

    private func resetSome(_ machineIndex: Int, _ random: inout RandomSource) {
        let all = random.chance(perMille: 500)
        for link in links where link.ends.contains(where: { $0.node == machineIndex }) {
            if all || random.chance(perMille: 300) { reset(link) }
        }
    }

    private func stallSome(_ machineIndex: Int, _ fault: Fault, _ random: inout RandomSource) {
        let touched = links.filter { link in link.ends.contains { $0.node == machineIndex } }
        for link in touched where random.chance(perMille: 500) {
            link.stalledUntil = now + fault.length
            at(link.stalledUntil) { world in
                for side in 0...1 { world.releaseHeld(link, side) }
            }
        }
    }

    // MARK: Disk

    private func injectDiskFault(_ fault: Fault, _ machine: Machine, _ random: inout RandomSource) {
        let machineIndex = machine.index
        switch fault.kind {
        case .slowDisk:
            // Overlapping faults do not multiply, because a job could then outlast the run.
            machine.diskSlowness = random.draw(5...200)
            after(fault.length) { world in world.machines[machineIndex].diskSlowness = 1 }
        case .hungDisk:
            machine.isDiskHung = true
            after(fault.length) { $0.releaseDisk(machineIndex) }
        case .failedSync: machine.disk.failsNextSync = true
        case .fullDisk:
            machine.disk.isFull = true
            after(fault.length) { $0.machines[machineIndex].disk.isFull = false }
        case .unreadable:
            machine.disk.unreadable = random.pick(
                machine.disk.paths.filter { $0.hasSuffix(".seg") }
            )
            after(fault.length) { $0.machines[machineIndex].disk.unreadable = nil }
        case .kill, .crashAtEffect, .powerCut, .powerCutAll, .pause, .shutdown, .isolate, .oneWay,
            .split, .partial, .reset, .stall, .clockJump, .transfer, .move, .scratch, .drain,
            .purge, .remove, .cutAtInstall, .rot, .staleSector, .misdirected, .lostEnd, .lostFile,
            .wipe, .lostPromise, .lostFounder, .rotEverywhere, .rotAlone, .addNode, .removeNode,
            .replaceNode, .loseNode, .upgrade, .downgrade, .idleExpiry, .backup, .quota, .crashLoop,
            .lostTail:
            break
        }
    }

    func releaseDisk(_ machineIndex: Int) {
        machines[machineIndex].isDiskHung = false
        let jobs = machines[machineIndex].hungJobs
        machines[machineIndex].hungJobs = []
        for job in jobs { job(self) }
    }

    // MARK: Healing

    /// Ends all network and disk faults.
    ///
    /// Stopped processes stay down until they are started.
    func healAll() {
        areFaultsOver = true
        for machineIndex in machines.indices {
            machines[machineIndex].effectsUntilCrash = nil
            machines[machineIndex].diskSlowness = 1
            machines[machineIndex].disk.isFull = false
            machines[machineIndex].disk.failsNextSync = false
            machines[machineIndex].disk.unreadable = nil
            releaseDisk(machineIndex)
            liftQuota(machineIndex)
        }
        for from in machines.indices {
            for to in machines.indices where isBlocked(from: from, to: to) {
                while isBlocked(from: from, to: to) { unblock(from: from, to: to) }
            }
        }
        for link in links {
            link.stalledUntil = 0
            for side in 0...1 { releaseHeld(link, side) }
            // A real peer link never loses frames without closing, so reset the lossy ones.
            if settings.network.losesFrames, link.isPeerLink { reset(link) }
        }
    }
}
