import WiberAuth
import WiberBase
import WiberDedup
import WiberIndexFiles
import WiberLog
import WiberNode
import WiberRaftReference
import WiberReplica
import WiberShardContext
import WiberTopic

/// Starting, stopping, crashing and pausing processes.
extension World {
    /// Starts a machine's process, unless it is running or must stay down.
    package func start(_ machineIndex: Int) {
        let machine = machines[machineIndex]
        guard machine.core == nil, machine.downFaults == 0, machine.refusal == nil,
            !machine.isUnusedSpare, !machine.isGone
        else { return }
        machine.epoch += 1
        machine.runningSince = now
        machine.isSilent = false
        machine.hasLostFile = false
        let disk = machine.disk
        machine.levelKnown = max(machine.levelKnown, machine.levels.max)
        let storeID: UniqueID = UniqueID(high: random.next(), low: random.next() | 1)
        let nodeID: NodeID = settings.configuration(of: machine).nodeID
        let identity: LogIdentity = LogIdentity(of: machine, nodeID, newStoreID: storeID)
        do throws(LogError) {
            let (store, recovery) = try LogStore.open(
                disk,
                options: settings.log,
                identity: identity
            )
            disk.bytesRead?.removeAll()
            checker.recovered(recovery, on: machine, self)
            var configuration = settings.configuration(of: machine)
            if let sharing { configuration.access = sharing.policy }
            configuration.access.isCatchingUp = [.users, .sqs].contains(settings.scenario)
            machine.core = ShardCore(
                configuration: configuration,
                limits: settings.limits,
                store: store,
                recovery: recovery,
                ids: IDDirectory(on: disk, store: store.writer.superblock.storeID),
                indexes: IndexDirectory(on: disk, store: store.writer.superblock.storeID),
                reader: { (plan) throws(LogError) in try plan.run(on: disk) },
                cachedReader: disk.readCached,
                hashes: Hashes(imitatedBy: Self.digester),
                random: KeyedRandom(unkeyed: random.next()),
                time: time(machineIndex)
            )
        } catch {
            return refused(machineIndex, error)
        }
        if let core = machine.core { checker.startedAtLevel(core, on: machine, self) }
        attachReference(machineIndex)
        watchSleepingTopics(machineIndex)
        checker.spread.watch(machine, self)
        trace.note(.start, machineIndex, UInt64(machine.epoch), 0, now)
        trace.record("started", node: machine.name, [], now)
        network.resetLinks(of: machineIndex)
        scheduleTurn(machineIndex)
    }

    /// Validates each Raft step of the process against figure 2 of the paper, if the seed enables
    /// that.
    private func attachReference(_ machineIndex: Int) {
        guard settings.usesReference else { return }
        references.started(machineIndex)
        machines[machineIndex].core?.inspector.watchRaft { [unowned self] step in
            let refusal = references.observe(machineIndex, step)
            checker.require(
                refusal == nil,
                "figure 2",
                "\(machines[machineIndex].name), group \(step.group): \(refusal?.description ?? "")"
            )
            checker.check(step, on: machines[machineIndex])
        }
    }

    /// Checks that no topic sleeps while it has work, in half of the seeds.
    ///
    /// The check does that work, so the other seeds show what a missing deadline does to clients.
    private func watchSleepingTopics(_ machineIndex: Int) {
        guard settings.seed % 41 < 20 else { return }
        machines[machineIndex].core?.inspector.watchSleepingTopics {
            [unowned self] group, component in
            checker.require(
                false,
                "idle topics",
                "group \(group) sleeps on \(machines[machineIndex].name), but \(component) has work"
            )
        }
    }

    private func refused(_ machineIndex: Int, _ error: LogError) {
        let machine = machines[machineIndex]
        var isTransient = machine.disk.unreadable != nil
        if case .disk = error { isTransient = true }
        if isTransient {  // The supervisor retries after a temporary disk error.
            machine.disk.processEnded()
            return after(500_000_000) { world in world.start(machineIndex) }
        }
        machine.refusal = "\(error)"
        network.resetLinks(of: machineIndex)
        trace.record("refused to start", node: machine.name, [("why", "\(error)")], now)
        if case .level = error, machine.levels.max < checker.level {
            machine.disk.processEnded()
            return upgradeLater(machine)
        }
        checker.require(
            machine.isDamaged,
            "start",
            "\(machine.name) refuses to start, but no damage was injected: \(error)"
        )
        // Damage to topics alone must not prevent a start, because other replicas can repair it.
        guard case .damaged(let list) = error, machines.count > 1 else { return }
        checker.require(
            list.contains { damage in
                !damage.path.hasPrefix("topics/") && !damage.path.hasPrefix("meta/")
                    || damage.what.contains("the superblock is missing")
            },
            "start",
            "\(machine.name) refuses to start although other replicas could repair it: \(error)"
        )
    }

    /// Kills a machine's process.
    ///
    /// Its writes stay in the page cache, and its connections are reset.
    package func kill(_ machineIndex: Int) {
        let machine = machines[machineIndex]
        guard machine.core != nil else { return }
        trace.note(.kill, machineIndex, 0, 0, now)
        trace.record("killed", node: machine.name, [], now)
        machine.noteIdleLog(now)
        interruptJobs(machine)
        machine.processEnded()
        machine.disk.processEnded()
        network.resetLinks(of: machineIndex)
        restartLater(machineIndex)
    }

    /// Cuts a machine's power.
    ///
    /// Unsynced writes may be lost, and its connections go silent.
    package func cutPower(_ machineIndex: Int) {
        let machine = machines[machineIndex]
        trace.note(.powerCut, machineIndex, 0, 0, now)
        trace.record("power cut", node: machine.name, [], now)
        machine.noteIdleLog(now)
        interruptJobs(machine)
        machine.isSilent = machine.core != nil
        machine.processEnded()
        machine.disk.cutPower(tearingChanges: settings.isFocused)
        machine.bootID = UniqueID(high: random.next(), low: 1)
        restartLater(machineIndex)
    }

    /// Restarts the process after a delay, as a supervisor would.
    private func restartLater(_ machineIndex: Int) {
        after(random.draw(100_000_000...1_500_000_000)) { world in world.start(machineIndex) }
    }

    /// Runs the disk jobs in progress up to a random point.
    private func interruptJobs(_ machine: Machine) {
        guard !machine.isDiskHung else { return }
        if let job = machine.flushJob, random.chance(perMille: 500) {
            machine.disk.crash(within: 8)
            try? job.run(on: machine.disk)  // It throws at the injected crash.
            machine.disk.processEnded()
        }
        if let job = machine.logJob, random.chance(perMille: 800) {
            machine.disk.crash(within: random.pick([6, 6, 20]) ?? 6)
            try? job.run(on: machine.disk)  // It throws at the injected crash.
        }
    }

    func gaveUp(_ machineIndex: Int, _ reason: String) {
        let machine = machines[machineIndex]
        trace.record("gave up", node: machine.name, [("why", reason)], now)
        let isOtherStore = reason.contains("registered with a different data directory")
        if machine.id == .zero, isOtherStore {
            // It contacted nodes that have not learned of its addition yet.
            return kill(machineIndex)
        }
        if settings.spares > 0, !isBound(machine), isOtherStore {
            machine.isGone = true  // Another machine joined under this name first.
            return kill(machineIndex)
        }
        if hasLeft(machine), reason.contains("was removed") || isOtherStore {
            machine.isGone = true
            return kill(machineIndex)
        }
        // A single node hit a temporary read error, and the supervisor restarts it.
        if reason.contains(SimDisk.fault) { return kill(machineIndex) }
        machine.refusal = reason
        interruptJobs(machine)
        machine.processEnded()
        machine.disk.processEnded()
        network.resetLinks(of: machineIndex)
        if checker.isLeftBehind(machine, reason) { return upgradeLater(machine) }
        checker.require(
            machine.isDamaged,
            "fatal",
            "\(machine.name) gave up, but no damage was injected: \(reason)"
        )
    }

    func stopped(_ machineIndex: Int) {
        trace.record("stopped", node: machines[machineIndex].name, [], now)
        machines[machineIndex].processEnded()
        machines[machineIndex].disk.processEnded()
        network.resetLinks(of: machineIndex)
        restartLater(machineIndex)
    }

    func pause(_ machineIndex: Int) {
        guard machines[machineIndex].core != nil, !machines[machineIndex].isPaused else { return }
        machines[machineIndex].isPaused = true
        machines[machineIndex].processor.pausedAt = now
        trace.record("paused", node: machines[machineIndex].name, [], now)
    }

    func resume(_ machineIndex: Int) {
        let machine = machines[machineIndex]
        guard machine.isPaused else { return }
        machine.isPaused = false
        history.longestPause = max(history.longestPause, now - machine.processor.pausedAt)
        machine.runningSince = now
        trace.record("resumed", node: machine.name, [], now)
        machine.runWaitingActions(in: self)
    }

    /// A cheap digest for deduplication by content, which is good enough for the simulator's
    /// messages.
    static let digester: Digester = { bytes in
        let low = CRC32C.checksum(bytes)
        let high = CRC32C.checksum(bytes, from: 0x5bd1_e995)
        var mixer = RandomSource(seed: UInt64(high) << 32 | UInt64(low))
        return Digest128(high: mixer.next(), low: mixer.next())
    }
}

extension LogIdentity {
    /// The identity with which a machine's process opens its log.
    fileprivate init(of machine: Machine, _ id: NodeID, newStoreID: UniqueID) {
        self.init(
            nodeID: id,
            nodeName: machine.name,
            newStoreID: newStoreID,
            bootID: machine.bootID
        )
        levels = machine.levels
    }
}
