import WiberBase

@testable import WiberLog

/// The result of opening a data directory with one damaged file.
enum Outcome: Hashable {
    /// Startup fails with an error that names the file.
    case refused
    /// The group waits for repair from other replicas, and the file is reported.
    case waiting
    /// Startup notices nothing, but reading the entry fails with an error that names the file.
    case unreadable
    /// Nothing is lost, and the file was restored from its other copy or from adjacent data.
    case repaired
    /// Nothing is lost, because the damaged bytes were not needed.
    case unchanged
    /// Nothing is lost, and startup reports the damaged bytes.
    case noted
    /// Exactly the last batch is missing.
    case cut
    /// The last batch is missing, and no recognizable part of its header is left.
    case cutWithoutTrace
    /// Nothing is lost, but startup reports a torn write.
    ///
    /// Either a closing batch was damaged, or the bytes after the last batch look like a torn
    /// batch.
    case notedTail
    /// A result that is never allowed.
    case wrong(String)
}

extension Fixture {
    /// Opens the directory with one file changed, and reads everything back.
    func outcome(_ path: String, _ bytes: [UInt8]) -> Outcome {
        var files = files
        files[path] = bytes
        let disk = CopyOnWriteDisk(files)
        do throws(LogError) {
            let (store, recovery) = try open(disk)
            return judge(store, recovery, disk, path)
        } catch {
            return Self.isNamed(path, error) ? .refused : .wrong("not named: \(error)")
        }
    }

    private func judge(
        _ store: LogStore,
        _ recovery: Recovery,
        _ disk: CopyOnWriteDisk,
        _ path: String
    ) -> Outcome {
        var unnamed: [LogError] = []
        var isUnreadable = false
        let found = Contents(store, recovery, disk) { error in
            isUnreadable = true
            if !Self.isNamed(path, error) { unnamed.append(error) }
        }
        guard unnamed.isEmpty else { return .wrong("not named: \(unnamed)") }
        let isIntact = found.agrees(with: intact.contents.without(recovery.impaired))
        let isCut = !isIntact && found.agrees(with: before.contents)
        guard isIntact || isCut else { return .wrong("other contents") }
        let start = isIntact ? intact : before
        for group in recovery.groups {
            guard let known = start.committed[group.id], group.segmentEnd <= known else {
                return .wrong("group \(group.id) is committed up to \(group.segmentEnd)")
            }
        }
        guard recovery.impaired.isEmpty else { return judgeWaiting(store, recovery, disk, path) }
        if isUnreadable { return .unreadable }
        guard keeps(start, disk, but: path) else { return .wrong("another file has changed") }
        if recovery.tornTail != nil { return isCut ? .cut : .notedTail }
        if isCut { return .cutWithoutTrace }
        guard !recovery.repairs.isEmpty else { return .unchanged }
        guard recovery.repairs.allSatisfy({ $0.hasPrefix(path) }) else {
            return .wrong("not named: \(recovery.repairs)")
        }
        if path.hasPrefix(WALFile.directory) { return .noted }
        guard Self.isSame(disk.bytes(path) ?? [], start.files[path] ?? []) else {
            return .wrong("repaired otherwise")
        }
        return .repaired
    }

    /// Whether two files differ only in trailing zeros.
    private static func isSame(_ one: [UInt8], _ other: [UInt8]) -> Bool {
        let count = min(one.count, other.count)
        let rests = [one[count...], other[count...]]
        return one[..<count] == other[..<count]
            && rests.allSatisfy { $0.allSatisfy { $0 == 0 } }
    }

    private func judgeWaiting(
        _ store: LogStore,
        _ recovery: Recovery,
        _ disk: CopyOnWriteDisk,
        _ path: String
    ) -> Outcome {
        guard Self.isNamed(path, .damaged(recovery.impairedBy)) else {
            return .wrong("not named: \(recovery.impairedBy)")
        }
        for group in store.logs.groups where recovery.impaired.contains(group.id) {
            let known = intact.contents.groups[group.id]
            guard group.hard.term == known?.term, group.hard.votedFor == known?.votedFor else {
                return .wrong("the hard state of group \(group.id) is forgotten")
            }
        }
        guard let next = try? open(disk).1, next.impaired == recovery.impaired else {
            return .wrong("the next start has forgotten the damage")
        }
        return .waiting
    }

    /// Whether the files outside the write-ahead log match those after an undamaged start.
    private func keeps(_ start: Start, _ disk: CopyOnWriteDisk, but path: String) -> Bool {
        let files = disk.all.filter { !$0.key.hasPrefix("quarantine/") }
        return files.keys.count == start.files.keys.count
            && start.files.allSatisfy { other, bytes in
                other.hasPrefix("wal/") || other == DurableMark.path || other == path
                    || files[other] == bytes
            }
    }

    private static func isNamed(_ path: String, _ error: LogError) -> Bool {
        guard case .damaged(let list) = error else { return false }
        return list.contains { damage in
            // Only the next batch can reveal that a header is missing entirely.
            damage.path == path
                || path.hasPrefix("wal/") && damage.what.contains("which precedes this batch")
        }
    }
}
