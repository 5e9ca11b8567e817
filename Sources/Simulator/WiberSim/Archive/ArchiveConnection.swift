import WiberBackup
import WiberBase
import WiberShardContext

/// Passes the requests of one job to the archive, one at a time and with faults.
///
/// A job blocks its thread between requests, which the simulator cannot do. The job therefore runs
/// again for each request: it gets the recorded replies to its earlier ones, and fails at the one
/// after. The requests of other jobs and all other events can thus come in between.
///
/// SAFETY: the simulator runs in one thread.
final class ArchiveConnection: ArchiveStore, @unchecked Sendable {
    private enum Reply {
        case done
        case names([String])
        case bytes([UInt8])
    }

    private static let fault = ArchiveError.failed(what: "reply", reason: "a simulated fault.")

    private unowned let world: World
    private let job: ArchiveJob
    private var replies: [Result<Reply, ArchiveError>] = []
    /// The number of requests in the current run of the job, and how many it may make.
    private var requests = (made: 0, allowed: 0)

    init(_ job: ArchiveJob, in world: World) { (self.job, self.world) = (job, world) }

    /// Performs the job's next request, and returns the job's result if that was its last.
    func step() -> Result<ArchiveAnswer, ArchiveError>? {
        requests = (0, replies.count + 1)
        let result = Result { () throws(ArchiveError) in try job.run(on: self) }
        return requests.made > requests.allowed ? nil : result
    }

    func list(_ folder: String) throws(ArchiveError) -> [String] {
        let reply = try request { () throws(ArchiveError) in .names(try world.archive.list(folder))
        }
        guard case .names(let names) = reply else { return [] }
        return names
    }

    func put(_ path: String, _ bytes: [UInt8]) throws(ArchiveError) {
        _ = try request { () throws(ArchiveError) in
            if happens(perMille: 20) {
                world.archive.unfinished.insert(path)
                throw Self.fault
            }
            if happens(perMille: 20) {
                // The client has given up, but a proxy still delivers the request.
                world.after(world.archiveFaults.random.draw(0...8_000_000_000)) {
                    $0.store(bytes, at: path)
                }
                throw Self.fault
            }
            world.store(bytes, at: path)
            return .done
        }
    }

    func read(_ path: String, _ range: Range<Int>) throws(ArchiveError) -> [UInt8] {
        let reply = try request { () throws(ArchiveError) in
            let bytes = try world.archive.read(path, range)
            world.statistics.archive.reads += job.isRead ? 1 : 0
            return .bytes(happens(perMille: 50) ? wrong(bytes, range) : bytes)
        }
        guard case .bytes(let bytes) = reply else { return [] }
        return bytes
    }

    func remove(_ paths: [String]) throws(ArchiveError) {
        _ = try request { () throws(ArchiveError) in
            let isPartial = happens(perMille: 100)
            let removed = paths.filter { _ in !isPartial || happens(perMille: 500) }
            try world.archive.remove(removed)
            world.checker.archive.removed(removed, world)
            if isPartial { throw Self.fault }
            return .done
        }
    }

    func removeUnfinished(
        in folder: String,
        where isAbandoned: (String) -> Bool
    ) throws(ArchiveError) {
        _ = try request { () throws(ArchiveError) in
            try world.archive.removeUnfinished(in: folder, where: isAbandoned)
            return .done
        }
    }

    private func request(_ perform: () throws(ArchiveError) -> Reply) throws(ArchiveError) -> Reply
    {
        requests.made += 1
        guard requests.made <= requests.allowed else { throw Self.fault }
        if requests.made > replies.count {
            let isDown = world.archiveFaults.failsUntil > world.now && !world.areFaultsOver
            let reply = isDown ? .failure(Self.fault) : Result(catching: perform)
            // A request may take effect although its reply is lost.
            replies.append(happens(perMille: 15) ? .failure(Self.fault) : reply)
        }
        return try replies[requests.made - 1].get()
    }

    private func happens(perMille: UInt64) -> Bool {
        !world.areFaultsOver && world.archiveFaults.random.chance(perMille: perMille)
    }

    /// Returns the bytes with a flipped bit, too few of them, or those of another object.
    private func wrong(_ bytes: [UInt8], _ range: Range<Int>) -> [UInt8] {
        var bytes = bytes
        guard !bytes.isEmpty else { return [0] }
        let position = world.archiveFaults.random.index(below: bytes.count)
        switch world.archiveFaults.random.draw(0...2) {
        case 0: bytes[position] ^= 4
        case 1: bytes.removeSubrange(position...)
        default:
            let other = world.archiveFaults.random.pick(world.archive.objects.keys.sorted())
            bytes = other.flatMap { try? world.archive.read($0, range) } ?? []
        }
        return bytes
    }
}
