import WiberBackup
import WiberBase
import WiberNode
import WiberReplica
import WiberTopic

/// Checks the archive against a model of each topic's committed log (docs/design/README.md).
final class ArchiveChecker {
    /// A topic as its committed entries describe it.
    private final class Model {
        var folder: String?
        var ranges: [ArchivedRange] = []
        var payloads: [Sequence: [UInt8]] = [:]
        /// The entry that deleted each message from the middle.
        var removals: [Sequence: LogIndex] = [:]
        /// The first sequence after each entry, from index 1.
        var firsts: [Sequence] = []

        var last: LogIndex { LogIndex(UInt64(firsts.count)) }

        func exists(_ sequence: Sequence, at index: LogIndex) -> Bool {
            sequence >= firsts[Int(index.rawValue) - 1] && payloads[sequence] != nil
                && removals[sequence] ?? LogIndex(.max) > index
        }

        func messages(in sequences: Range<Sequence>, at index: LogIndex) -> [Sequence] {
            (sequences.lowerBound.rawValue..<sequences.upperBound.rawValue).map { Sequence($0) }
                .filter { exists($0, at: index) }
        }
    }

    /// The time after the last fault in which the archive must be up to date, in nanoseconds.
    private static let settleTime: UInt64 = 60_000_000_000

    private var models: [GroupID: Model] = [:]
    /// The process and the applied index at the last comparison of each machine's replicas.
    private var compared: [Int: [GroupID: (epoch: Int, applied: LogIndex)]] = [:]

    // MARK: The log

    /// Checks an entry when the first node applies it.
    func committed(_ chunk: Chunk, _ world: World) {
        let header = chunk.header
        guard world.settings.archives, header.group != .meta else { return }
        let model = models[header.group] ?? Model()
        models[header.group] = model
        model.firsts.append(header.firstSequence)
        chunk.forEachMessage { message in
            model.payloads[message.sequence] = Array(message.body.payload)
            return true
        }
        for removal in chunk.removals {
            for value in removal.first.rawValue..<removal.end.rawValue
            where model.removals[Sequence(value)] == nil {
                model.removals[Sequence(value)] = header.index
            }
        }
        if let entry = ArchiveEntry(chunk) { add(entry, of: header.group, to: model, world) }
        model.ranges.removeAll { $0.sequences.upperBound <= header.firstSequence }
    }

    private func add(_ entry: ArchiveEntry, of group: GroupID, to model: Model, _ world: World) {
        let end = model.ranges.last?.sequences.upperBound ?? .zero
        for range in entry.ranges where !model.ranges.contains(range) && isKept(group, world) {
            world.statistics.archive.objects += 1
            var found: [Sequence] = []
            for chunk in world.archive.chunks(of: range, in: model.folder ?? "") {
                chunk.forEachMessage { message in
                    let isSame = model.payloads[message.sequence]?.isSame(as: message.body.payload)

                    // A run of relocated messages can reach into the next range.
                    let isElsewhere =
                        !range.sequences.contains(message.sequence)
                        && model.exists(message.sequence, at: range.asOf)
                    if !isElsewhere { found.append(isSame == true ? message.sequence : .zero) }
                    return true
                }
            }
            let expected = model.messages(in: range.sequences, at: range.asOf)
            world.checker.require(
                found == expected && found.count == range.messages,
                "archived objects",
                "\(range.name.file) of group \(group) has \(found), and not \(expected)"
            )
        }
        model.ranges.removeAll { $0.sequences.overlaps(entry.sequences) }
        model.ranges += entry.ranges
        model.ranges.sort { $0.sequences.lowerBound < $1.sequences.lowerBound }
        var next = model.firsts.last ?? .zero
        for range in model.ranges where range.sequences.lowerBound <= next {
            next = max(next, range.sequences.upperBound)
        }
        world.checker.require(
            next >= max(end, entry.sequences.upperBound),
            "archived ranges",
            "the ranges of group \(group) have a hole at \(next), after \(entry.sequences)"
        )
    }

    // MARK: The store

    /// Checks the archive after an object has appeared.
    func stored(_ path: String, _ world: World) {
        guard let (group, folder) = Self.owner(of: path) else { return }
        models[group]?.folder = folder
        if path.contains(".manifest") { checkManifest(of: group, in: folder, world) }
    }

    /// Checks that a deletion has spared the objects of the committed log and the newest manifest.
    func removed(_ paths: [String], _ world: World) {
        guard let (group, folder) = paths.first.flatMap(Self.owner), isKept(group, world) else {
            return
        }
        let lost = models[group]?.ranges.first { range in
            range.messages > 0 && paths.contains(folder + "/" + range.name.file)
        }
        world.checker.require(
            lost == nil,
            "archive deletions",
            "\(folder) has lost \(lost?.name.file ?? "")"
        )
        let hasManifest = checkManifest(of: group, in: folder, world)
        world.checker.require(hasManifest, "manifest", "\(folder) has lost its last manifest")
    }

    /// Checks that the newest manifest can be restored, and returns whether there is one.
    @discardableResult
    private func checkManifest(of group: GroupID, in folder: String, _ world: World) -> Bool {
        guard isKept(group, world),
            let (name, manifest) = try? world.archive.newestManifest(in: folder)
        else { return false }
        let missing = manifest.ranges.first {
            $0.messages > 0 && world.archive.objects[folder + "/" + $0.name.file] == nil
        }
        let start = manifest.ranges.first?.sequences.lowerBound ?? .zero
        world.checker.require(
            missing == nil && start <= manifest.firstSequence,
            "manifest",
            "\(folder)/\(name.file) lacks the messages from \(missing?.sequences.lowerBound ?? manifest.firstSequence) on"
        )
        return true
    }

    private func isKept(_ group: GroupID, _ world: World) -> Bool {
        !world.checker.metadata.isDeleted(group)
    }

    private static func owner(of path: String) -> (group: GroupID, folder: String)? {
        let parts = path.split(separator: "/")
        guard parts.count == 3, let group = ArchiveName.group(ofFolder: String(parts[1])) else {
            return nil
        }
        return (group, "\(parts[0])/\(parts[1])")
    }

    // MARK: The replicas

    /// Compares the replicas that are up to date with the model, twice a second.
    func watch(_ world: World) {
        guard world.settings.archives else { return }
        for machine in world.machines {
            guard let inspector = machine.core?.inspector else { continue }
            for slot in inspector.slots {
                guard let view = inspector.view(slot), let model = models[view.id],
                    model.folder != nil,
                    view.applied == model.last,
                    compared[machine.index]?[view.id] ?? (-1, .zero) != (
                        machine.epoch, view.applied
                    )
                else { continue }
                compared[machine.index, default: [:]][view.id] = (machine.epoch, view.applied)
                let problem = difference(from: model, slot, inspector)
                world.checker.require(
                    problem == nil,
                    "archive table",
                    "\(machine.name) \(problem ?? "") of \(view.name)"
                )
            }
        }
        world.after(500_000_000) { [self] in watch($0) }
    }

    private func difference(
        from model: Model,
        _ slot: GroupSlot,
        _ inspector: ShardInspector
    ) -> String? {
        let contents = inspector.contents(slot)
        guard Array(contents.archive) == model.ranges else {
            let (own, logged) = (contents.archive.map(\.sequences), model.ranges.map(\.sequences))
            return "has the archived ranges \(own) instead of \(logged)"
        }
        if let sequence = model.removals.keys.filter(contents.has).min() {
            return "has not deleted message \(sequence)"
        }
        // The local log has no holes, so it has all messages if it has the first unarchived one.
        let next = contents.firstKept(from: contents.archive.end)
        let isLost = next < contents.nextSequence && !inspector.canLocate(next, slot)
        return isLost ? "cannot find message \(next)" : nil
    }

    // MARK: The end of a run

    /// Checks that the archive of a converged cluster catches up, and loses all its garbage.
    func finish(_ world: World) {
        guard world.settings.archives, world.checker.violation == nil, world.isSettled else {
            return
        }
        let end = world.now + Self.settleTime
        while world.now < end, world.checker.violation == nil, leftover(world) != nil {
            world.run(until: world.now + 500_000_000)
        }
        let problem = leftover(world)
        world.checker.require(problem == nil, "archive at rest", problem ?? "")
    }

    private func leftover(_ world: World) -> String? {
        var expected: Set<String> = []
        for (group, model) in models.sorted(by: { $0.key < $1.key }) where isKept(group, world) {
            guard let name = world.checker.groups[group]?.name,
                let inspector = world.leader(of: name).flatMap({
                    world.machines[$0].core?.inspector
                }),
                let slot = inspector.slots.first(where: { inspector.view($0)?.id == group })
            else { return "group \(group) has no leader" }
            let (contents, isTiered) = (
                inspector.contents(slot), inspector.view(slot)?.isTiered == true
            )
            if isTiered, contents.firstKept(from: contents.archive.end) < contents.nextSequence {
                return "\(name) is archived only up to \(contents.archive.end)"
            }
            // The leader repeats its records only if that frees eight times their size.
            if inspector.surplusBytes(slot) > 8 * contents.archive.recordBytes {
                return "\(name) keeps \(inspector.surplusBytes(slot)) bytes too many on its leader"
            }
            guard isTiered || !model.ranges.isEmpty || model.folder != nil else { continue }
            guard let folder = model.folder,
                let (newest, manifest) = try? world.archive.newestManifest(in: folder),
                manifest.ranges == model.ranges
            else { return "the manifest of \(name) is out of date" }
            expected.insert(folder + "/" + newest.file)
            for range in model.ranges where range.messages > 0 {
                guard model.messages(in: range.sequences, at: model.last).count == range.messages
                else {
                    return "\(folder)/\(range.name.file) still has deleted messages"
                }
                expected.insert(folder + "/" + range.name.file)
            }
        }
        let actual = world.archive.unfinished.union(world.archive.objects.keys)
        return actual.symmetricDifference(expected).min().map {
            "\($0) is \(expected.contains($0) ? "missing" : "never deleted")"
        }
    }
}
