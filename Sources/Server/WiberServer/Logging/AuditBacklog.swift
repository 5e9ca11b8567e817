import WiberHTTP

/// The lines that wait for the disk, in a space of which no account, role or user can take all.
struct AuditBacklog {
    /// The drops of further users are counted by account and role.
    private static let namedMax = 256

    private let bytesMax: Int
    private var bytes: [UInt8] = []
    /// The bytes of each share, by level.
    private var uses = [[AuditOwner: Int]](repeating: [:], count: AuditOwner.levels)
    private var drops: [AuditOwner: Int] = [:]

    init(bytesMax: Int = 4 << 20) { self.bytesMax = bytesMax }

    var isEmpty: Bool { bytes.isEmpty && drops.isEmpty }

    /// Queues a record, or counts it as dropped.
    mutating func add(_ record: AuditRecord) {
        let owner = AuditOwner(record)
        let line = record.line
        guard line.count <= space(for: owner) else {
            let isNamed = drops[owner] != nil || drops.count < Self.namedMax
            drops[isNamed ? owner : owner.peers, default: 0] += 1
            return
        }
        bytes += line
        for level in uses.indices { uses[level][owner.share(at: level), default: 0] += line.count }
    }

    /// Removes the lines, and returns them with a notice for each owner that has lost some.
    mutating func take() -> [UInt8] {
        defer { self = AuditBacklog(bytesMax: bytesMax) }
        return bytes + drops.flatMap { AuditRecord.notice(for: $0.key, "dropped \($0.value)").line }
    }

    /// Each share may take three quarters of what the others at its level leave.
    private func space(for owner: AuditOwner) -> Int {
        var free = bytesMax - bytes.count
        for level in uses.indices {
            let own = uses[level][owner.share(at: level)] ?? 0
            free = (free + own) / 4 * 3 - own
        }
        return free
    }
}
