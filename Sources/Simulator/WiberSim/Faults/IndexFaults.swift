import WiberBase
import WiberIndexFiles

/// Faults in index files and local checkpoints.
///
/// A node rebuilds these files from its own log. It therefore does not count as damaged, and all
/// nodes may have these faults at once.
struct IndexFaults {
    unowned let world: World

    /// Corrupts, truncates or deletes a few files, and sometimes kills their process first.
    func damage(_ machineIndex: Int, _ fault: Fault, _ random: inout RandomSource) {
        if random.chance(perMille: 400) {
            ProcessFaults(world: world).endProcess(machineIndex, fault) { $0.kill(machineIndex) }
        }
        let machine = world.machines[machineIndex]
        let paths = machine.disk.paths.filter {
            $0.hasPrefix(IndexFile.directory + "/") || $0.hasSuffix("/checkpoint")
        }
        for path in paths where random.chance(perMille: 200) {
            guard let file = machine.disk.file(path), !file.bytes.isEmpty else { continue }
            let offset = random.index(below: file.bytes.count)
            world.trace.record("damaged", node: machine.name, [("file", path)], world.now)
            switch random.draw(0...3) {
            case 0: machine.disk.lose(path)
            case 1: file.loseEnd(from: offset)
            default: file.corrupt(at: offset, [~file.bytes[offset]])
            }
        }
    }

    /// The extra time that a job takes, in nanoseconds, which lets other events overtake a lookup.
    func delay(of job: IndexJob) -> UInt64 {
        guard world.settings.scenario == .index, job.isLookup, !world.areFaultsOver,
            world.random.chance(perMille: 40)
        else { return 0 }
        return world.random.draw(0...200_000_000)
    }

    /// Triggers a pending `crashInIndex` fault, if the job merges files or zeroes a replaced one.
    ///
    /// - Returns: Whether the process has crashed.
    func crash(in job: IndexJob, on machine: Machine) -> Bool {
        guard let fault = world.writeCrashes[machine.index], fault.kind == .crashInIndex else {
            return false
        }
        switch job {
        case .step(let pass) where pass.isWriting && !pass.inputs.isEmpty: break
        case .zero where fault.number.isMultiple(of: 3): break
        case .step, .zero, .lookup, .write: return false
        }
        world.writeCrashes[machine.index] = nil
        world.statistics.index.crashes += 1
        machine.disk.crash(within: 8)
        _ = try? job.run(on: machine.disk)  // It throws at the injected crash.
        machine.disk.processEnded()
        ProcessFaults(world: world).endProcess(machine.index, fault) {
            if fault.seed.isMultiple(of: 2) {
                $0.cutPower(machine.index)
            } else {
                $0.kill(machine.index)
            }
        }
        return true
    }
}
