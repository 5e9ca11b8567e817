import WiberBase

@testable import WiberLog

/// The state of a data directory that durability guarantees cover.
struct Contents: Equatable {
    struct Group: Equatable {
        var name = ""
        var term = Term.zero
        var votedFor = NodeID.zero
        var base = EntryID.zero
        var last = EntryID.zero
        var termRuns: [EntryID] = []
        var configurations: [[UInt8]] = []
        var lastHeader: ChunkHeader?
        /// The bytes of every entry after `base`, with `nil` for an entry that failed to read.
        var entries: [[UInt8]?] = []
    }

    var clusterID: UniqueID
    var storeID: UniqueID
    var incarnation: UInt64
    var groups: [GroupID: Group] = [:]

    /// Reads back all groups that startup has put into service.
    ///
    /// `refused` receives the error of each unreadable entry.
    init(_ store: LogStore, _ recovery: Recovery, _ disk: any Disk, refused: (LogError) -> Void) {
        clusterID = store.writer.superblock.clusterID
        storeID = store.writer.superblock.storeID
        incarnation = store.writer.superblock.incarnation
        for found in recovery.groups {
            var group = Group(name: found.name, term: found.term, votedFor: found.votedFor)
            group.base = found.base
            group.last = found.last
            group.termRuns = found.termRuns
            group.configurations = found.configurations.map(\.bytes)
            group.lastHeader = store.logs.lastHeader(found.id)
            let base = found.base.index.rawValue
            while base + UInt64(group.entries.count) < found.last.index.rawValue {
                let index = LogIndex(base + UInt64(group.entries.count) + 1)
                do throws(LogError) {
                    let chunks = try Self.chunks(store, found.id, from: index, disk)
                    guard chunks.first?.header.index == index else { break }
                    group.entries += chunks.map(\.bytes)
                } catch {
                    refused(error)
                    group.entries.append(nil)
                }
            }
            groups[found.id] = group
        }
    }

    private static func chunks(
        _ store: LogStore,
        _ group: GroupID,
        from index: LogIndex,
        _ disk: any Disk
    ) throws(LogError) -> [Chunk] {
        if let chunk = store.logs.chunk(group, at: index) { return [chunk] }
        return try store.logs.plan(group, from: index, byteBudget: 1 << 20)?.run(on: disk) ?? []
    }

    /// Whether the contents equal `other`, ignoring the bytes of unreadable entries.
    func agrees(with other: Contents) -> Bool {
        var filled = self
        for (id, group) in groups {
            for position in group.entries.indices where group.entries[position] == nil {
                guard let entries = other.groups[id]?.entries, position < entries.count else {
                    return false
                }
                filled.groups[id]?.entries[position] = entries[position]
            }
        }
        return filled == other
    }

    func without(_ ids: [GroupID]) -> Contents {
        var rest = self
        for id in ids { rest.groups[id] = nil }
        return rest
    }
}
