import WiberBase

/// Everything that is readable in a stopped node's data directory, however damaged it is.
///
/// Unlike a start, a salvage accepts any damage and never writes. Its result can lack acknowledged
/// entries, so it must never be used as a replica of the same cluster.
public struct LogSalvage {
    /// The superblock, or `nil` if both copies are lost.
    public let superblock: Superblock?
    /// The groups that have a replica here, in ascending order.
    public private(set) var groups: [GroupSalvage] = []
    /// The damage in the superblock and in the write-ahead log.
    public private(set) var damages: [Damage] = []
    private let disk: any Disk

    /// Reads the write-ahead log, and lists the segments.
    ///
    /// - Throws: ``LogError`` if a file cannot be opened, or a newer release wrote the directory.
    public init(_ base: any Disk) throws {
        let disk = SalvageDisk(base)
        var slots = RecordRecovery(disk)
        self.disk = disk
        superblock = try slots.superblock()
        if let superblock, let refusal = LevelRefusal(superblock) { throw LogError.level(refusal) }
        if superblock == nil {
            damages.append(Damage(path: Superblock.path, what: "both copies are lost"))
        }
        try readGroups()
    }

    /// Any one of the `groups` file, the directories and the write-ahead log reveals a group.
    private mutating func readGroups() throws {
        var states: [GroupID: HardStateRecord] = [:]
        for hard in try records(HardStateRecord.self, in: HardStateRecord.path) {
            states[hard.group] = hard
        }
        var names: [GroupID: String] = [:]
        var directories: [GroupID: String] = [.meta: "meta"]
        for entry in try disk.list("topics").sorted() {
            let parts = entry.split(separator: "-", maxSplits: 1)
            guard parts.count == 2, let number = UInt64(parts[0]), number > 0,
                TopicConfiguration.isValidName(parts[1].utf8)
            else { continue }
            names[GroupID(number)] = String(parts[1])
            directories[GroupID(number)] = "topics/" + entry
        }
        for slot in try records(GroupRecord.self, in: GroupRecord.path) {
            names[slot.group] = slot.name
        }
        let replay = try replayLog(states)
        let partial = try partialEntries(replay.damages)
        for id in Set(names.keys).union(replay.tails.keys).union([GroupID.meta]).sorted()
        where states[id]?.isRemoved != true {
            let group = try GroupSalvage(
                disk,
                states[id] ?? HardStateRecord(group: id),
                name: names[id],
                directory: try directories[id].map { try segmentDirectory(in: $0, states[id]) },
                replay: replay,
                partial: partial.filter { $0.header.group == id }
            )
            groups.append(group)
        }
    }

    /// Every record of a file that has an intact copy.
    private func records<Record: TwoCopyRecord>(_: Record.Type, in path: String) throws -> [Record]
    {
        guard let size = try disk.size(path) else { return [] }
        let file = try disk.read(path, at: 0, count: size)
        return (0..<Record.capacity(ofFile: file.count)).compactMap { number -> Record? in
            switch RecordPair<Record>(file, number: number) {
            case .good(let record, _), .firstOnly(let record): return record
            case .absent, .torn, .damaged: return nil
            }
        }
    }

    /// A snapshot moves a log to a subdirectory; without a hard state, the newest log counts.
    private func segmentDirectory(in directory: String, _ hard: HardStateRecord?) throws -> String {
        if let hard { return hard.epoch == 0 ? directory : directory + "/\(hard.epoch)" }
        var best = (path: directory, base: LogIndex.zero)
        for path in [directory, directory + "/1", directory + "/2"] {
            let base = try disk.list(path).compactMap { SegmentName($0)?.baseIndex }.max() ?? .zero
            if base > best.base { best = (path, base) }
        }
        return best.path
    }

    private mutating func replayLog(_ states: [GroupID: HardStateRecord]) throws -> WALReplay {
        let known = states.keys.sorted().compactMap { states[$0] }.map { hard in
            (slot: GroupRecord(group: hard.group, number: 0, name: ""), hard: hard)
        }
        let numbers = try disk.list(WALFile.directory)
            .compactMap { name in UInt64(name.prefix { $0 != "." }) }.sorted()
        var scan = WALScan(
            disk,
            salt: try superblock?.salt ?? salt(ofFiles: numbers),
            fileCount: superblock?.walFileCount ?? numbers.last ?? 0
        )
        var replay = WALReplay(known)
        try scan.run()
        try replay.run(try scan.chain(), on: disk)
        damages += scan.damages + replay.damages
        return replay
    }

    /// The intact parts of the entries that the replay reported as damaged.
    private func partialEntries(_ found: [Damage]) throws -> [Chunk] {
        try found.compactMap { damage -> Chunk? in
            guard let offset = damage.offset else { return nil }
            var salvage = ChunkSalvage(try SegmentReader.open(damage.path, on: disk))
            return try salvage.chunk(at: offset)?.chunk
        }
    }

    /// Derives the salt from a file header, whose checksum starts from it: a CRC is reversible.
    private func salt(ofFiles numbers: [UInt64]) throws -> UInt32 {
        for number in numbers {
            let path = WALFile.path(of: number)
            let page = try disk.read(path, at: 0, count: WALFile.firstOffset)
            guard page.count == WALFile.firstOffset else { continue }
            var state = ~page[4..<8].reversed().reduce(UInt32(0)) { $0 << 8 | UInt32($1) }
            for byte in page[8..<WALFileHeader.length].reversed() {
                for _ in 0..<8 {
                    state = state >> 31 == 1 ? (state ^ 0x82F6_3B78) << 1 | 1 : state << 1
                }
                state ^= UInt32(byte)
            }
            let salt = ~state
            let header = page.withUnsafeBytes { try? WALFileHeader.decode($0, salt: salt) }
            if header?.number == number { return salt }
        }
        return 0
    }
}
