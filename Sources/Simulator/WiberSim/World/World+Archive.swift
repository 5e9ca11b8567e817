package import WiberBackup
import WiberBase
import WiberNode
import WiberShardContext

/// A simulated archive that never loses data, but is slow and sometimes fails or hangs.
///
/// SAFETY: the simulator runs in one thread.
package final class SimArchive: ArchiveStore, @unchecked Sendable {
    /// The objects by path.
    package var objects: [String: [UInt8]] = [:]
    /// All jobs hang until this true time.
    var hungUntil: UInt64 = 0
    /// All jobs fail until this true time.
    var failsUntil: UInt64 = 0
    package var isFailing = false

    package init() {}

    package func list(_ folder: String) throws(ArchiveError) -> [String] {
        try check("list \(folder)")
        let prefix = folder.isEmpty ? "" : folder + "/"
        let names = objects.keys.filter { $0.starts(with: prefix) }.map { path in
            let rest = path.dropFirst(prefix.count)
            return String(rest.firstIndex(of: "/").map { rest[...$0] } ?? rest)
        }
        return Set(names).sorted()
    }

    package func put(_ path: String, _ bytes: [UInt8]) throws(ArchiveError) {
        try check("store \(path)")
        objects[path] = bytes
    }

    package func read(_ path: String, _ range: Range<Int>) throws(ArchiveError) -> [UInt8] {
        try check("read \(path)")
        guard let bytes = objects[path] else { throw .missing(object: path) }
        return Array(bytes[range.clamped(to: bytes.indices)])
    }

    package func remove(_ paths: [String]) throws(ArchiveError) {
        try check("delete objects")
        for path in paths { objects[path] = nil }
    }

    package func removeUnfinished(
        in folder: String,
        where isAbandoned: (String) -> Bool
    ) throws(ArchiveError) {
        try check("list \(folder)")
    }

    private func check(_ what: String) throws(ArchiveError) {
        if isFailing { throw .failed(what: what, reason: "a simulated fault.") }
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
        if !job.isRead, !areFaultsOver, archiveRandom.chance(perMille: 50) {
            result = .failure(.failed(what: "answer", reason: "a simulated fault"))
        }
        trace.note(.read, machineIndex, token, 2, now)
        guard machines[machineIndex].epoch == epoch else { return }
        onMachine(machineIndex, after: 10_000) { world, _ in
            world.handle(machineIndex, .archiveCompleted(token: token, result))
        }
    }
}
