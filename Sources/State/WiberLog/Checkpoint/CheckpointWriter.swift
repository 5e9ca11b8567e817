public import WiberBase

/// Hands one ``CheckpointFile`` at a time to the flush thread, and plans the reads of such files.
public final class CheckpointWriter {
    private enum Phase {
        case idle
        case waiting(GroupID, EntryID, encode: @Sendable () -> [UInt8])
        case writing
    }

    private let logs: GroupLogs
    private var phase = Phase.idle

    init(_ logs: GroupLogs) { self.logs = logs }

    /// Whether no file is being written or waits for that.
    public var isIdle: Bool { if case .idle = phase { true } else { false } }

    /// Has a group's checkpoint replaced by the next flush, whose thread calls `encode`.
    ///
    /// - Precondition: ``isIdle``, and `entry` is in a segment.
    public func write(
        _ group: GroupID,
        at entry: EntryID,
        encode: @escaping @Sendable () -> [UInt8]
    ) {
        invariant(isIdle, "a second checkpoint, of group \(group)")
        phase = .waiting(group, entry, encode: encode)
    }

    /// Counts a checkpoint with up to `count` bytes of contents toward the size of its group's log.
    public func account(_ count: Int, to group: GroupID) {
        logs.groups[logs.known(group)].unlistedBytes = CheckpointFile.size(forContents: count)
    }

    /// Plans a read that returns the pages of a group's checkpoint, and never fails.
    public func plan(_ group: GroupID) -> ReadPlan {
        let directory = logs.groups[logs.known(group)].directory
        var plan = ReadPlan(
            path: directory,
            group: group,
            start: .index(.zero),
            byteBudget: 0,
            position: nil,
            trailer: nil,
            end: 0,
            sparseInterval: logs.options.sparseInterval
        )
        plan.readsCheckpoint = true
        return plan
    }

    /// Takes the waiting write, unless its log is being replaced or removed.
    func takeStep() -> DiskStep? {
        guard case .waiting(let group, let entry, let encode) = phase else { return nil }
        phase = .idle
        guard let log = logs.slots[group].map({ logs.groups[$0] }), log.removal == nil,
            log.install == nil, !log.isImpaired, entry.index <= log.synced
        else { return nil }
        phase = .writing
        return .checkpoint(CheckpointFile(of: group, in: log.directory), entry, encode: encode)
    }

    func flushCompleted() { if case .writing = phase { phase = .idle } }
}
