import WiberBase
import WiberLog
import WiberNode

/// The simulated host, which feeds events to a node and performs its effects.
///
/// A turn is one iteration of the event loop.
extension World {
    func time(_ place: Int) -> ShardTime { machines[place].clock.time(at: now) }

    func handle(_ place: Int, _ event: ShardEvent) {
        machines[place].core?.handle(event, at: time(place))
        scheduleTurn(place)
    }

    func receive(_ place: Int, _ connection: ConnectionID, _ bytes: [UInt8]) {
        let time = time(place)
        bytes.withUnsafeBytes { machines[place].core?.receive(connection, $0, at: time) }
        if machines[place].core?.awaitsTurn == true { scheduleTurn(place) }
    }

    func scheduleTurn(_ place: Int) {
        let machine = machines[place]
        guard machine.core != nil, !machine.isTurnScheduled else { return }
        machine.isTurnScheduled = true
        onMachine(place, after: random.draw(1_000...20_000)) { world, _ in world.endTurn(place) }
    }

    private func endTurn(_ place: Int) {
        let machine = machines[place]
        machine.isTurnScheduled = false
        statistics.turns += 1
        var effects = usedEffects
        usedEffects = []
        defer {
            effects.removeAll(keepingCapacity: true)
            usedEffects = effects
        }
        machine.core?.endTurn(at: time(place), effects: &effects)
        checker.look(at: place, self)  // Check first, because a crash may skip some effects.
        guide?.turnEnded(place, effects)
        for effect in effects {
            guard machine.core != nil else { return }
            if let left = machine.effectsUntilCrash {
                guard left > 0 else { return kill(place) }
                machine.effectsUntilCrash = left - 1
            }
            perform(effect, place)
        }
        armTimer(place)
    }

    private func armTimer(_ place: Int) {
        let machine = machines[place]
        guard let deadline = machine.core?.nextDeadline else { return }
        let due = max(machine.clock.trueTime(of: deadline, now: now), now + 1_000)
        guard due < machine.timer || machine.timer <= now else { return }
        machine.timer = due
        machine.timerEpoch += 1
        let timer = machine.timerEpoch
        onMachine(place, after: due - now) { world, machine in
            guard machine.timerEpoch == timer else { return }
            machine.timer = .max
            world.handle(place, .tick)
        }
    }

    private func perform(_ effect: ShardEffect, _ place: Int) {
        switch effect {
        case .write(let connection, let bytes):
            trace.note(.write, place, connection.rawValue, UInt64(bytes.count), now)
            trace.note(bytes)
            write(place, connection, bytes)
        case .writeShared(let connection, let payload):
            trace.note(.write, place, connection.rawValue, UInt64(payload.bytes.count), now)
            trace.note(payload.bytes)
            write(place, connection, payload.bytes)
        case .close(let connection, let reason):
            trace.note(.close, place, connection.rawValue, 0, now)
            trace.note(reason)
            close(place, connection)
        case .abort: break  // The simulated host has no backlog to discard.
        case .dial(let connection, _, let port):
            trace.note(.dial, place, connection.rawValue, UInt64(port), now)
            dial(place, connection, port)
        case .setReading(let connection, let isReading):
            trace.note(.reading, place, connection.rawValue, isReading ? 1 : 0, now)
        case .adminDone(let token, let outcome):
            trace.note(.admin, place, token, 0, now)
            trace.note(outcome)
            if outcome == .done, let promise = promises[token] { checker.told(promise, self) }
            questions.removeValue(forKey: token)?(self, outcome)
        case .stopListening: break  // No simulated fault asks for lame duck mode.
        case .runLog(let job):
            machines[place].logJob = job
            trace.note(.log, place, job.number, UInt64(job.byteCount), now)
            run(job, place)
        case .runFlush(let job):
            trace.note(.flush, place, job.number, UInt64(job.byteCount), now)
            run(job, place)
        case .runMark(let job): run(job, place)
        case .runRead(let token, let plan):
            trace.note(.read, place, token, 0, now)
            onMachine(place, after: diskTime(place)) { world, machine in
                let disk = machine.disk
                let result = Result { () throws(LogError) in try plan.run(on: disk) }
                world.handle(place, .readCompleted(token: token, result))
            }
        case .runRecovery(let token, let plan):
            trace.note(.read, place, token, 1, now)
            onMachine(place, after: diskTime(place)) { world, machine in
                let disk = machine.disk
                let result = Result { () throws(LogError) in try plan.run(on: disk) }
                world.handle(place, .recoveryCompleted(token: token, result))
            }
        case .runArchive(let token, let job): runArchive(place, token, job)
        case .trace(let event): record(event, place)
        case .fatal(let reason): gaveUp(place, reason)
        case .stopped: stopped(place)
        }
    }

    private func record(_ event: TraceEvent, _ place: Int) {
        trace.note(.event, place, UInt64(event.metadata.count), 0, now)
        trace.note(event)
        guard trace.isVerbose else { return }
        trace.record(event, node: machines[place].name, time(place).wall)
    }

    // MARK: Disk

    private func diskTime(_ place: Int) -> UInt64 {
        random.draw(settings.disk.job) * machines[place].diskSlowness
    }

    private func run(_ job: LogJob, _ place: Int) {
        onMachine(place, after: diskTime(place)) { world, machine in
            guard !machine.isDiskHung else {
                return machine.hungJobs.append { $0.run(job, place) }
            }
            do throws(DiskError) {
                try job.run(on: machine.disk)
            } catch {
                return world.failed(place, error, .log) { world, _ in world.run(job, place) }
            }
            machine.logJob = nil
            machine.logJobEnded = world.now
            let installs = machine.installs
            world.checker.completed(job, on: machine)
            if machine.installs > installs { world.cutPowerAfterInstall(machine) }
            world.handle(place, .logCompleted(job))
        }
    }

    private func run(_ job: FlushJob, _ place: Int) {
        machines[place].flushJob = job
        onMachine(place, after: diskTime(place)) { world, machine in
            guard !machine.isDiskHung else {
                return machine.hungJobs.append { $0.run(job, place) }
            }
            do throws(DiskError) {
                try job.run(on: machine.disk)
            } catch {
                return world.failed(place, error, .flush) { world, machine in
                    if let again = machine.core?.renew(job) { world.run(again, place) }
                }
            }
            machine.flushJob = nil
            world.handle(place, .flushCompleted(job))
        }
    }

    private func run(_ job: MarkJob, _ place: Int) {
        onMachine(place, after: diskTime(place)) { world, machine in
            guard !machine.isDiskHung else {
                return machine.hungJobs.append { $0.run(job, place) }
            }
            do throws(DiskError) {
                try job.run(on: machine.disk)
            } catch {
                return world.failed(place, error, .log) { world, _ in world.run(job, place) }
            }
            world.handle(place, .markCompleted)
        }
    }

    /// Handles a disk error as the real host does (docs/invariants.md, "Write errors").
    ///
    /// The job is retried if the disk is full. Any other error terminates the process.
    private func failed(
        _ place: Int,
        _ error: DiskError,
        _ job: DiskJob,
        _ again: @escaping (World, Machine) -> Void
    ) {
        guard error.isNoSpace else {
            guard error.reason == SimDisk.fault || machines[place].isDamaged else {
                return gaveUp(place, "\(error)")
            }
            statistics.diskDeaths += 1
            machines[place].disk.die()
            return kill(place)
        }
        handle(place, .diskFull(job, path: error.path))
        onMachine(place, after: 500_000_000, again)
    }
}
