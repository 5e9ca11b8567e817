import WiberBase
import WiberLog
import WiberNode
import WiberShardContext

/// Checks that disk use follows the live data, and that freeing space loses no message ID
/// (docs/design/disk-space.md#disk-use).
///
/// It measures the files of the simulated disks, and not what the nodes report about them.
final class DiskUseChecker {
    private struct Record {
        let sequence: Sequence
        let time: Timestamp
        let digest: Digest128
    }

    /// The time after the last write within which a topic must have freed its space, in nanoseconds.
    private static let timeout: UInt64 = 60_000_000_000
    private static let interval: UInt64 = 500_000_000

    /// The digests of all committed messages of each group, in the order of the log.
    private var records: [GroupID: [Record]] = [:]

    func committed(_ chunk: Chunk) {
        guard chunk.header.kind == .messages, chunk.header.hasDigests else { return }
        chunk.forEachStoredRow { row in
            guard let digest = row.digest else { return true }
            let record = Record(sequence: row.sequence, time: row.time, digest: digest)
            records[chunk.header.group, default: []].append(record)
            return true
        }
    }

    /// Waits until each replica has met its bound once, and then checks its digests.
    func finish(_ world: World) {
        var waiting = world.healthyMachines.filter { !$0.isDamaged }.flatMap { machine in
            (machine.core?.inspector.slots).map { $0.map { (machine, $0) } } ?? []
        }
        let end = world.now + Self.timeout
        while !waiting.isEmpty, world.checker.violation == nil {
            waiting.removeAll { machine, slot in
                guard let inspector = machine.core?.inspector, let view = inspector.view(slot),
                    view.id != .meta, view.leader != nil, !world.checker.ended.contains(view.id)
                else { return true }
                guard let problem = problem(with: view, slot, machine, world) else {
                    checkDigests(of: view, slot, machine, world)
                    return true
                }
                world.checker.require(world.now < end, "disk use", problem)
                return false
            }
            if !waiting.isEmpty { world.run(until: world.now + Self.interval) }
        }
    }

    private func problem(
        with view: GroupView,
        _ slot: GroupSlot,
        _ machine: Machine,
        _ world: World
    ) -> String? {
        guard let inspector = machine.core?.inspector, let start = inspector.windowStart(slot)
        else { return "\(machine.name) has not read the message IDs of \(view.name)" }
        guard let consumers = inspector.consumerBytes(slot) else { return nil }

        let rowSize = UInt64(Relocation.rowSize)
        let digests = UInt64(window(of: view, since: start).count) * (rowSize + 16)
        let live = view.bytes + view.messages * rowSize + digests + consumers
        let slack = world.settings.cleanup.reclaimBytesMin
        var bound = 3 * live + 2 * slack
        if view.name == Hoarder.topic { bound = min(bound, Hoarder.bound(slack, world)) }

        let prefix = "topics/\(view.id.rawValue)-"
        let size = machine.disk.paths.reduce(UInt64(0)) { size, path in
            guard path.hasPrefix(prefix), path.hasSuffix(".seg") else { return size }
            return size + UInt64(machine.disk.file(path)?.bytes.count ?? 0)
        }
        return size <= bound
            ? nil : "\(view.name) takes \(size) bytes on \(machine.name), and may take \(bound)"
    }

    private func window(of view: GroupView, since start: Timestamp) -> [Record] {
        records[view.id]?.filter { $0.time >= start && $0.sequence < view.nextSequence } ?? []
    }

    /// Checks that a replica knows each digest in its window, and could pass it on in its log.
    private func checkDigests(
        of view: GroupView,
        _ slot: GroupSlot,
        _ machine: Machine,
        _ world: World
    ) {
        guard let inspector = machine.core?.inspector, let start = inspector.windowStart(slot),
            case let expected = window(of: view, since: start), !expected.isEmpty,
            let entries = try? inspector.entries(view.id, through: view.last.index)
        else { return }
        var logged: [Sequence: Digest128] = [:]
        for entry in entries {
            entry.forEachStoredRow(from: Relocation(entry)?.range.lowerBound ?? .zero) { row in
                if let digest = row.digest { logged[row.sequence] = digest }
                return true
            }
        }

        let dropped = expected.first { logged[$0.sequence] != $0.digest }
        world.checker.require(
            dropped == nil,
            "log trimming",
            "the log of \(view.name) on \(machine.name) lacks the ID of message"
                + " \(dropped?.sequence ?? .zero)"
        )
        let forgotten = expected.first { !inspector.mayRemember($0.digest, slot) }
        world.checker.require(
            forgotten == nil,
            "deduplication",
            "\(machine.name) has forgotten the ID of message \(forgotten?.sequence ?? .zero) of"
                + " \(view.name)"
        )
    }
}
