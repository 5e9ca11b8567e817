import WiberBase
import WiberLog
import WiberRaft
import WiberReplica

extension LogSnapshot {
    /// The snapshot with a configuration that may be uncommitted, for `snapshotOfUncommitted`.
    func withNewestConfiguration(of group: Group) -> LogSnapshot {
        var header = ChunkHeader()
        header.kind = .configuration
        header.group = group.id
        header.index = previous.index
        header.term = previous.term
        var bytes: [UInt8] = []
        group.raft?.configuration.encode(into: &bytes)
        return LogSnapshot(
            first: first,
            previousTerm: previous.term,
            configuration: Chunk.control(header, bytes: bytes)
        ) ?? self
    }
}
