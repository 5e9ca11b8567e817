import WiberBase

/// Reads the superblock, `groups` and `hard`, and plans the writes that repair them.
struct RecordRecovery {
    let disk: any Disk
    private(set) var groups: [(slot: GroupRecord, hard: HardStateRecord)] = []
    private var known: Set<GroupID> = []
    /// Descriptions of outdated or unwritten copies, which a crash explains.
    private(set) var repairs: [String] = []
    /// Damaged copies whose other copy is intact.
    private(set) var badCopies: [Damage] = []
    /// The writes that must finish before the node answers any peer
    /// (docs/design/write-ahead-log.md#hard-state).
    var repairSteps: [DiskStep] {
        [.sync(path: GroupRecord.path)] + groupSteps + superblockSteps + hardSteps + reuseSteps
    }
    private var groupSteps: [DiskStep] = []
    private var superblockSteps: [DiskStep] = []
    private var hardSteps: [DiskStep] = []
    private var reuseSteps: [DiskStep] = []
    private(set) var damages: [Damage] = []

    init(_ disk: any Disk) { self.disk = disk }

    /// The superblock, or `nil` if the file is missing or both copies are damaged.
    mutating func superblock() throws(LogError) -> Superblock? {
        guard let file = try readAll(Superblock.path) else { return nil }
        switch RecordPair<Superblock>(file, number: 0) {
        case .good(let block, let repair):
            if let repair { note(repair, "the superblock", path: Superblock.path) }
            superblockSteps = Superblock.refreshSteps([(0, block)], in: file, path: Superblock.path)
            return block
        case .firstOnly(let block):
            note(.damaged, "the superblock", path: Superblock.path)
            superblockSteps = Superblock.refreshSteps([(0, block)], in: file, path: Superblock.path)
            return block
        case .absent, .torn, .damaged:
            for copy in RecordCopy.allCases {
                if let (format, writer) = Self.unknownFormat(file, copy) {
                    throw .unknownFormat(format, by: writer)
                }
            }
            damages.append(Damage(path: Superblock.path, what: "both copies are damaged"))
            return nil
        }
    }

    /// Reads all groups with their hard states.
    mutating func readGroups() throws(LogError) {
        guard let groupFile = try readAll(GroupRecord.path),
            let hardFile = try readAll(HardStateRecord.path)
        else { return damages.append(Damage(path: "groups, hard", what: "a file is missing")) }
        var ended = false
        for number in 0..<GroupRecord.capacity(ofFile: groupFile.count) {
            let pair = RecordPair<GroupRecord>(groupFile, number: number) {
                $0.number == UInt64(number)
            }
            switch pair {
            case .absent: ended = true
            case .torn:
                ended = true
                forget(number)
            case .firstOnly where ended && isAbsent(hardFile, number): forget(number)
            case .damaged:
                damage(GroupRecord.path, "each copy of record \(number)")
            case .firstOnly(let slot), .good(let slot, _):
                guard !ended else {
                    damage(GroupRecord.path, "a record before record \(number)")
                    continue
                }
                if !addReused(slot, groupFile, hardFile) { add(slot, pair, hardFile) }
            }
        }
        let states = groups.enumerated().map { (number: $0.offset, record: $0.element.hard) }
        hardSteps = HardStateRecord.refreshSteps(states, in: hardFile, path: HardStateRecord.path)
        checkSurplus(hardFile)
    }

    /// Clears a record whose registration was interrupted.
    ///
    /// Hard states are written after all records, so the group has never been used.
    private mutating func forget(_ number: Int) {
        repairs.append("\(GroupRecord.path): unused record \(number) was damaged or incomplete")
        groupSteps += GroupRecord.clear(number, path: GroupRecord.path)
    }

    private func isAbsent(_ hardFile: [UInt8], _ number: Int) -> Bool {
        RecordPair<HardStateRecord>(hardFile, number: number) == .absent
    }

    /// Completes or undoes the interrupted reuse of a slot, and returns `false` if there is none.
    ///
    /// The first copy names the new group, and the second one the former group. The hard state,
    /// which is written between them, decides. The new group has not been used yet.
    private mutating func addReused(
        _ slot: GroupRecord,
        _ groupFile: [UInt8],
        _ hardFile: [UInt8]
    ) -> Bool {
        let number = groups.count
        guard slot.number == UInt64(number),
            let former = RecordPair<GroupRecord>.record(groupFile, number: number, .second),
            former.number == slot.number, former.group != slot.group,
            case .good(let hard, _) = RecordPair<HardStateRecord>(
                hardFile,
                number: number,
                where: { $0.group == slot.group || $0.group == former.group && $0.isRemoved }
            )
        else { return false }
        let chosen = hard.group == slot.group ? slot : former
        guard known.insert(chosen.group).inserted else { return false }
        groups.append((chosen, hard))
        repairs.append("\(GroupRecord.path): the reuse of record \(number) was interrupted")
        // The hard state must be durable first, because it may exist only in the page cache.
        reuseSteps += GroupRecord.refreshSteps(
            [(number, chosen)],
            in: groupFile,
            path: GroupRecord.path
        )
        return true
    }

    private mutating func add(
        _ slot: GroupRecord,
        _ pair: RecordPair<GroupRecord>,
        _ hardFile: [UInt8]
    ) {
        let number = groups.count
        guard slot.number == UInt64(number), known.insert(slot.group).inserted else {
            return damage(GroupRecord.path, "the slot number of group \(slot.group)")
        }
        addHard(slot, isNew: pair == .firstOnly(slot), hardFile)
        let what = "the record of group \(slot.group)"
        switch pair {
        case .good(_, let repair?):
            note(repair, what, path: GroupRecord.path)
            groupSteps += GroupRecord.steps([(number, slot)], path: GroupRecord.path)
        case .firstOnly:
            note(.older, what, path: GroupRecord.path)
            groupSteps += GroupRecord.steps([(number, slot)], path: GroupRecord.path)
        case .good(_, nil), .absent, .torn, .damaged: break
        }
    }

    private mutating func addHard(_ slot: GroupRecord, isNew: Bool, _ hardFile: [UInt8]) {
        let number = groups.count
        let what = "the hard state of group \(slot.group)"
        let found: HardStateRecord
        var repair: RecordRepair?
        switch RecordPair<HardStateRecord>(
            hardFile,
            number: number,
            where: { $0.group == slot.group }
        ) {
        case .good(let hard, let needed):
            found = hard
            repair = needed
        case .firstOnly(let hard):
            found = hard
            repair = .older
        case .absent where isNew, .torn where isNew:
            found = HardStateRecord(group: slot.group)
            repair = .older
        case .absent, .torn, .damaged:
            return damage(HardStateRecord.path, what)
        }
        groups.append((slot, found))
        if let repair { note(repair, what, path: HardStateRecord.path) }
    }

    /// Reports hard states without a group record, which is written first and so must be lost.
    private mutating func checkSurplus(_ hardFile: [UInt8]) {
        let capacity = HardStateRecord.capacity(ofFile: hardFile.count)
        guard groups.count < capacity, damages.isEmpty else { return }
        for number in groups.count..<capacity {
            switch RecordPair<HardStateRecord>(
                hardFile,
                number: number,
                where: { !known.contains($0.group) }
            ) {
            case .absent: break
            case .torn:
                repairs.append("\(HardStateRecord.path): unused hard state \(number) was damaged")
                hardSteps += HardStateRecord.clear(number, path: HardStateRecord.path)
            case .damaged:
                damage(HardStateRecord.path, "unassigned hard state \(number)")
            case .firstOnly, .good:
                damage(GroupRecord.path, "the record of the group with hard state \(number)")
            }
        }
    }

    private mutating func note(_ repair: RecordRepair, _ what: String, path: String) {
        switch repair {
        case .older: repairs.append("\(path): one copy of \(what) was out of date")
        case .damaged:
            badCopies.append(Damage(path: path, what: "one of two copies of \(what) is damaged"))
        }
    }

    private mutating func damage(_ path: String, _ what: String) {
        damages.append(Damage(path: path, what: "\(what) is missing or damaged"))
    }

    private static func unknownFormat(
        _ file: [UInt8],
        _ copy: RecordCopy
    ) -> (format: UInt64, writer: String)? {
        let start = Superblock.offset(of: 0, copy)
        guard file.count >= start + Superblock.recordSize else { return nil }
        return file.withUnsafeBytes { bytes in
            let slot = UnsafeRawBufferPointer(
                rebasing: bytes[start..<start + Superblock.recordSize]
            )
            do throws(CodecError) {
                _ = try Superblock.decode(slot)
                return nil
            } catch .invalid(field: "format", let value) {
                return (value, Superblock.writer(ofUnknown: slot))
            } catch {
                return nil
            }
        }
    }

    private func readAll(_ path: String) throws(LogError) -> [UInt8]? {
        do throws(DiskError) {
            guard let size = try disk.size(path) else { return nil }
            return try disk.read(path, at: 0, count: size)
        } catch {
            throw .disk(error)
        }
    }
}
