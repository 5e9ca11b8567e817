import WiberBase
import WiberLog
import WiberShardContext
import WiberStorage
import WiberTopic

extension ReplicaLifecycle {
    /// Replays the committed archive entries from `first` on, without reading the others.
    ///
    /// The log knows its last such entry, and each entry names the one before it.
    ///
    /// - Returns: `false` if an entry cannot be read.
    func recoverArchive(_ slot: GroupSlot, from first: LogIndex) -> Bool {
        let id = groups[slot].id
        var newestFirst: [Chunk] = []
        var next = log.groups.lastArchiveEntry(id)
        while let index = next, index >= first {
            guard let chunk = readChunks(id, from: index, through: index, byteBudget: 1)?.first
            else { return false }
            if index <= groups[slot].applied { newestFirst.append(chunk) }
            next = ArchiveEntry(chunk)?.previous
        }
        for chunk in newestFirst.reversed() { groups[slot].topic.recoverArchive(chunk) }
        return true
    }
}
