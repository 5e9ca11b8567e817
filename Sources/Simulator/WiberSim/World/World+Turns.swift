import WiberBase
import WiberDedup
import WiberIndexFiles
import WiberLog
import WiberNode
import WiberPeerProtocol
package import WiberShardContext

/// The simulated host, which feeds events to a node and performs its effects.
///
/// A turn is one iteration of the event loop.
extension World {
    func time(_ machineIndex: Int) -> ShardTime { machines[machineIndex].clock.time(at: now) }

    package func handle(_ machineIndex: Int, _ event: ShardEvent) {
        machines[machineIndex].core?.handle(event, at: time(machineIndex))
        scheduleTurn(machineIndex)
    }

    package func receive(_ machineIndex: Int, _ connection: ConnectionID, _ bytes: [UInt8]) {
        let time = time(machineIndex)
        bytes.withUnsafeBytes { machines[machineIndex].core?.receive(connection, $0, at: time) }
        guard let core = machines[machineIndex].core, core.awaitsTurn else { return }
        // Simulated traffic is rarely large enough for a partial turn.
        if core.hasMuchToSend || settings.network.ioThread != nil && random.chance(perMille: 50) {
            endTurn(machineIndex, isPartial: true)
        }
        scheduleTurn(machineIndex)
    }

    func scheduleTurn(_ machineIndex: Int) {
        let machine = machines[machineIndex]
        guard machine.core != nil, !machine.isTurnScheduled else { return }
        machine.isTurnScheduled = true
        onMachine(machineIndex, after: random.draw(1_000...20_000)) { world, _ in
            world.endTurn(machineIndex)
        }
    }

    private func endTurn(_ machineIndex: Int, isPartial: Bool = false) {
        let machine = machines[machineIndex]
        if !isPartial { machine.isTurnScheduled = false }
        statistics.turns += 1
        var effects = usedEffects
        usedEffects = []
        defer {
            effects.removeAll(keepingCapacity: true)
            usedEffects = effects
        }
        machine.core?.endTurn(at: time(machineIndex), effects: &effects, isPartial: isPartial)
        // Check first, because a crash may skip some effects.
        checker.inspect(at: machineIndex, effects, self)
        observer?.turnEnded(machineIndex, effects)
        machine.processor.chargeTurn(of: machine, in: self) { [effects] world in
            world.finishTurn(effects, machineIndex, isPartial: isPartial)
        }
    }

    private func finishTurn(_ effects: [ShardEffect], _ machineIndex: Int, isPartial: Bool) {
        let machine = machines[machineIndex]
        for effect in effects {
            guard machine.core != nil else { return }
            if let left = machine.effectsUntilCrash {
                guard left > 0 else { return kill(machineIndex) }
                machine.effectsUntilCrash = left - 1
            }
            perform(effect, machineIndex)
        }
        if !isPartial { armTimer(machineIndex) }
    }

    private func armTimer(_ machineIndex: Int) {
        let machine = machines[machineIndex]
        guard let deadline = machine.core?.nextDeadline else { return }
        let due = max(machine.clock.trueTime(of: deadline, now: now), now + 1_000)
        guard due < machine.timer || machine.timer <= now else { return }
        machine.timer = due
        machine.timerEpoch += 1
        let timer = machine.timerEpoch
        onMachine(machineIndex, after: due - now) { world, machine in
            guard machine.timerEpoch == timer else { return }
            machine.timer = .max
            world.handle(machineIndex, .tick)
        }
    }

    private func perform(_ effect: ShardEffect, _ machineIndex: Int) {
        if wideLink?.perform(effect, of: machineIndex, in: self) == true { return }
        switch effect {
        case .write(let connection, let bytes):
            trace.note(.write, machineIndex, connection.rawValue, UInt64(bytes.count), now)
            trace.note(bytes)
            if !ProcessFaults(world: self).crashInWrite(bytes, to: connection, on: machineIndex) {
                write(bytes, to: connection, machineIndex)
            }
        case .writeShared(let connection, let payload):
            trace.note(.write, machineIndex, connection.rawValue, UInt64(payload.bytes.count), now)
            trace.note(payload.bytes)
            write(payload.bytes, to: connection, machineIndex)
        case .close(let connection, let reason):
            trace.note(.close, machineIndex, connection.rawValue, 0, now)
            trace.note(reason)
            network.onSocket(machineIndex, connection) { [unowned self] in
                network.close(machineIndex, connection)
            }
        case .abort: break  // The bytes in flight count as being in the socket.
        case .dial(let connection, _, _, let port, _):
            trace.note(.dial, machineIndex, connection.rawValue, UInt64(port), now)
            network.dial(machineIndex, connection, port)
        case .setReading(let connection, let isReading):
            trace.note(.reading, machineIndex, connection.rawValue, isReading ? 1 : 0, now)
            network.onSocket(machineIndex, connection) { [unowned self] in
                network.setReading(isReading, machineIndex, connection)
            }
        case .adminDone(let token, let outcome):
            trace.note(.admin, machineIndex, token, 0, now)
            trace.note(outcome)
            if outcome.isDone, let promise = promises[token] { checker.told(promise, self) }
            pendingRequests.removeValue(forKey: token)?(self, outcome)
        case .authenticate(let connection, let login):
            sharing?.authenticate(login, on: connection, of: machineIndex, self)
        case .storedUsers(let users, _): sharing?.store(users, on: machines[machineIndex])
        case .resolve: break  // Simulated nodes have no operator.
        case .dialHub, .remote: break  // The wide link has performed them.
        case .stopListening: break  // No simulated fault asks for lame duck mode.
        case .runLog(let job):
            machines[machineIndex].logJob = job
            trace.note(.log, machineIndex, job.number, UInt64(job.byteCount), now)
            run(job, machineIndex)
        case .runFlush(let job):
            trace.note(.flush, machineIndex, job.number, UInt64(job.byteCount), now)
            run(job, machineIndex)
        case .runMark(let job): run(job, machineIndex)
        case .runRead(let token, let plan):
            trace.note(.read, machineIndex, token, 0, now)
            onMachine(machineIndex, after: diskTime(machineIndex)) { world, machine in
                let disk = machine.disk
                let result = Result { () throws(LogError) in try plan.run(on: disk) }
                world.handle(machineIndex, .readCompleted(token: token, result))
            }
        case .runRecovery(let token, let plan):
            trace.note(.read, machineIndex, token, 1, now)
            onMachine(machineIndex, after: diskTime(machineIndex)) { world, machine in
                let disk = machine.disk
                let result = Result { () throws(LogError) in try plan.run(on: disk) }
                world.handle(machineIndex, .recoveryCompleted(token: token, result))
            }
        case .runIDs(let token, let job): run(job, token: token, machineIndex)
        case .runIndex(let token, let job): run(job, token: token, machineIndex)
        case .runArchive(let token, let job): runArchive(machineIndex, token, job)
        case .trace(let event): record(event, machineIndex)
        case .fatal(let reason): gaveUp(machineIndex, reason)
        case .stopped: stopped(machineIndex)
        }
    }

    private func write(_ bytes: [UInt8], to connection: ConnectionID, _ machineIndex: Int) {
        network.onSocket(machineIndex, connection, length: bytes.count) { [unowned self] in
            network.write(machineIndex, connection, bytes)
        }
    }

    private func record(_ event: TraceEvent, _ machineIndex: Int) {
        trace.note(.event, machineIndex, UInt64(event.metadata.count), 0, now)
        trace.note(event)
        guard trace.isVerbose else { return }
        trace.record(
            event,
            node: machines[machineIndex].name,
            (leading?.time(0) ?? time(machineIndex)).wall
        )
    }

    // MARK: Disk

    private func diskTime(_ machineIndex: Int) -> UInt64 {
        random.draw(settings.disk.job) * machines[machineIndex].diskSlowness
    }

    private func run(_ job: LogJob, _ machineIndex: Int) {
        onMachine(machineIndex, after: diskTime(machineIndex)) { world, machine in
            guard !machine.isDiskHung else {
                return machine.hungJobs.append { $0.run(job, machineIndex) }
            }
            do throws(DiskError) {
                try job.run(on: machine.disk)
            } catch {
                return world.failed(machineIndex, error, .log) { world, _ in
                    world.run(job, machineIndex)
                }
            }
            machine.logJob = nil
            machine.logJobEnded = world.now
            let installs = machine.installs
            world.checker.completed(job, on: machine)
            if machine.installs > installs {
                ProcessFaults(world: world).cutPowerAfterInstall(machine)
            }
            world.handle(machineIndex, .logCompleted(job))
        }
    }

    private func run(_ job: FlushJob, _ machineIndex: Int) {
        machines[machineIndex].flushJob = job
        onMachine(machineIndex, after: diskTime(machineIndex)) { world, machine in
            guard !machine.isDiskHung else {
                return machine.hungJobs.append { $0.run(job, machineIndex) }
            }
            do throws(DiskError) {
                try job.run(on: machine.disk)
            } catch {
                return world.failed(machineIndex, error, .flush) { world, machine in
                    if let again = machine.core?.renew(job) { world.run(again, machineIndex) }
                }
            }
            machine.flushJob = nil
            world.handle(machineIndex, .flushCompleted(job))
        }
    }

    private func run(_ job: MarkJob, _ machineIndex: Int) {
        onMachine(machineIndex, after: diskTime(machineIndex)) { world, machine in
            guard !machine.isDiskHung else {
                return machine.hungJobs.append { $0.run(job, machineIndex) }
            }
            do throws(DiskError) {
                try job.run(on: machine.disk)
            } catch {
                return world.failed(machineIndex, error, .log) { world, _ in
                    world.run(job, machineIndex)
                }
            }
            world.handle(machineIndex, .markCompleted)
        }
    }

    private func run(_ job: IDJob, token: UInt64, _ machineIndex: Int) {
        trace.note(.read, machineIndex, token, 2, now)
        onMachine(machineIndex, after: diskTime(machineIndex)) { world, machine in
            do throws(DiskError) {
                let result = try job.run(on: machine.disk)
                world.handle(machineIndex, .idsCompleted(token: token, result))
            } catch {
                world.failed(machineIndex, error, .flush) { _, _ in }
            }
        }
    }

    private func run(_ job: IndexJob, token: UInt64, _ machineIndex: Int) {
        trace.note(.read, machineIndex, token, 3, now)
        let time = diskTime(machineIndex) + IndexFaults(world: self).delay(of: job)
        onMachine(machineIndex, after: time) { world, machine in
            guard !IndexFaults(world: world).crash(in: job, on: machine) else { return }
            do throws(DiskError) {
                let result = try job.run(on: machine.disk)
                world.checker.indexFiles.completed(job, result, on: machine, world)
                world.handle(machineIndex, .indexCompleted(token: token, result))
            } catch {
                world.failed(machineIndex, error, .flush) { _, _ in }
            }
        }
    }

    /// Handles a disk error as the real host does (docs/design/write-ahead-log.md#write-errors).
    ///
    /// The job is retried if the disk is full. Any other error terminates the process.
    private func failed(
        _ machineIndex: Int,
        _ error: DiskError,
        _ job: DiskJob,
        _ again: @escaping (World, Machine) -> Void
    ) {
        guard error.isNoSpace else {
            guard error.reason == SimDisk.fault || machines[machineIndex].isDamaged else {
                return gaveUp(machineIndex, "\(error)")
            }
            statistics.diskDeaths += 1
            machines[machineIndex].disk.die()
            return kill(machineIndex)
        }
        handle(machineIndex, .diskFull(job, path: error.path))
        onMachine(machineIndex, after: 500_000_000, again)
    }
}
