import WiberBackup
import WiberBase
import WiberNode
package import WiberShardContext

/// A simulated archive that never loses data, but is slow and sometimes fails or hangs.
///
/// SAFETY: the simulator runs in one thread.
package final class SimArchive: ArchiveStore, @unchecked Sendable {
    /// The objects by folder and name.
    package var objects: [String: [String: [UInt8]]] = [:]
    /// All jobs hang until this true time.
    var hungUntil: UInt64 = 0
    /// All jobs fail until this true time.
    var failsUntil: UInt64 = 0
    package var isFailing = false

    package init() {}

    package func list(_ folder: String) throws(ArchiveError) -> [String] {
        try check("list \(folder)")
        return (objects[folder] ?? [:]).keys.sorted()
    }

    package func put(_ folder: String, _ name: String, _ bytes: [UInt8]) throws(ArchiveError) {
        try check("store \(name)")
        objects[folder, default: [:]][name] = bytes
    }

    package func read(_ folder: String, _ name: String, limit: Int) throws(ArchiveError) -> [UInt8]
    {
        try check("read \(name)")
        guard let bytes = objects[folder]?[name], bytes.count <= limit else {
            throw .failed(what: "read \(name)", reason: "no such object")
        }
        return bytes
    }

    private func check(_ what: String) throws(ArchiveError) {
        if isFailing { throw .failed(what: what, reason: "a simulated fault") }
    }

    /// The archived object that a reader would use for the messages `from..<end`.
    ///
    /// It ignores injected faults.
    func part(_ group: GroupID, _ from: Sequence, before end: Sequence) -> (ArchivePart, [UInt8])? {
        for (folder, files) in objects.sorted(by: { $0.key < $1.key })
        where folder.split(separator: "/").last?.hasPrefix("\(group)-") ?? false {
            let names = files.keys.sorted().compactMap { ArchiveName(file: $0) }
            guard let part = ArchivePart.find(among: names, from: from, before: end),
                let bytes = files[part.name.file]
            else { continue }
            return (part, bytes)
        }
        return nil
    }
}

extension World {
    /// Runs an archive job.
    ///
    /// The job completes even if the node crashes, but only the same process gets the result.
    func runArchive(_ machineIndex: Int, _ token: UInt64, _ job: ArchiveJob) {
        let machine = machines[machineIndex]
        let epoch = machine.epoch
        after(archiveRandom.draw(settings.archiveTime)) { world in
            world.perform(job, machineIndex, token, epoch)
        }
    }

    private func perform(_ job: ArchiveJob, _ machineIndex: Int, _ token: UInt64, _ epoch: Int) {
        guard archive.hungUntil <= now else {
            return at(archive.hungUntil) { world in world.perform(job, machineIndex, token, epoch) }
        }
        if !areFaultsOver, archiveRandom.chance(perMille: 30) {
            let length = archiveRandom.draw(100_000_000...15_000_000_000)
            if archiveRandom.chance(perMille: 500) {
                archive.hungUntil = now + length
            } else {
                archive.failsUntil = now + length
            }
        }
        archive.isFailing = archive.failsUntil > now && !areFaultsOver
        var result = Result { () throws(ArchiveError) in try job.run(on: archive) }
        // A write may succeed although its reply is lost.
        if job.isWriting, !areFaultsOver, archiveRandom.chance(perMille: 50) {
            result = .failure(.failed(what: "answer", reason: "a simulated fault"))
        }
        trace.note(.read, machineIndex, token, 2, now)
        guard machines[machineIndex].epoch == epoch else { return }
        onMachine(machineIndex, after: 10_000) { world, _ in
            world.handle(machineIndex, .archiveCompleted(token: token, result))
        }
    }
}
