import WiberBase
import WiberNode
import WiberShardContext

/// The outages of the archive.
struct ArchiveFaults {
    /// A separate random source, so that the archive does not change the other random choices.
    var random: RandomSource
    /// All requests hang until this true time.
    var hungUntil: UInt64 = 0
    /// All requests fail until this true time.
    var failsUntil: UInt64 = 0
    /// The true time of the next outage.
    var nextOutage: UInt64 = 0

    /// Starts an outage if one is due, and returns how long a request hangs now.
    mutating func delay(at now: UInt64) -> UInt64 {
        if nextOutage <= now {
            let end = now + random.draw(0...(random.pick([0, 1, 1, 3, 10]) ?? 0) * 1_000_000_000)
            if random.chance(perMille: 500) { hungUntil = end } else { failsUntil = end }
            nextOutage = end + random.draw(2_000_000_000...15_000_000_000)
        }
        // A single request can be slow for long enough to outlive its leader.
        let own = random.chance(perMille: 10) ? random.draw(0...6_000_000_000) : 0
        return max(hungUntil, now + own) - now
    }
}

extension World {
    /// Runs an archive job.
    ///
    /// Only the same process gets the result. After a crash, the request in flight still arrives.
    func runArchive(_ machineIndex: Int, _ token: UInt64, _ job: ArchiveJob) {
        advance(ArchiveConnection(job, in: self), machineIndex, token, machines[machineIndex].epoch)
    }

    private func advance(
        _ connection: ArchiveConnection,
        _ machineIndex: Int,
        _ token: UInt64,
        _ epoch: Int
    ) {
        let delay = areFaultsOver ? 0 : archiveFaults.delay(at: now)
        var time = archiveFaults.random.draw(settings.archiveTime)
        // A slow store is a fault. With tiny pages, a replay would outlast the time for recovery.
        if areFaultsOver { time = min(time, 20_000_000) }
        after(delay + time) { world in
            let result = connection.step()
            world.trace.note(.read, machineIndex, token, 2, world.now)
            guard world.machines[machineIndex].epoch == epoch else { return }
            world.onMachine(machineIndex, after: 10_000) { world, _ in
                guard let result else {
                    return world.advance(connection, machineIndex, token, epoch)
                }
                world.handle(machineIndex, .archiveCompleted(token: token, result))
            }
        }
    }

    /// Makes an object appear in the archive.
    func store(_ bytes: [UInt8], at path: String) {
        checker.require(archive.objects[path] == nil, "archive", "\(path) is overwritten")
        archive.objects[path] = bytes
        checker.archive.stored(path, self)
    }
}
