public import WiberBase

/// A range of messages that retention deletes as soon as they are archived.
public struct ArchiveRun: Equatable, Sendable {
    /// The topic's first sequence when the run was chosen.
    public let first: Sequence
    /// The sequence of the run's last message.
    public let last: Sequence
    /// The number of retained messages in the range.
    public let count: UInt64
    /// The total size of their bodies, in bytes.
    public let bytes: UInt64
}

/// Archived topics, in which retention deletes a message only after it is archived (decision 18).
///
/// 1. The leader chooses the oldest messages that exceed a limit, stores them in the archive, and
/// calls ``archived(_:)``. Only then does a chunk move the head past them.
///
/// 2. If the leader deletes a message of the run in the meantime, the run is invalid, because the
/// archive must match the topic.
///
/// 3. Explicit deletions, such as purges and rollups, do not wait for the archive.
extension TopicState {
    /// The size in bytes at which a run ends.
    public static let archiveRunBytes: UInt64 = 4 << 20
    /// The maximum number of messages in a run.
    public static let archiveRunMessages: UInt64 = 8_192

    /// The committed messages to archive next, or `nil` if none are due at time `expiry`.
    public func dueRun(expiry: Timestamp) -> ArchiveRun? {
        guard configuration.isArchived, mayTrim, purgeTarget <= tail.firstSequence,
            archivedRun == nil
        else { return nil }
        var header = ChunkHeader()
        header.liveMessages = tail.liveMessages
        header.liveBytes = tail.liveBytes
        var (last, count, bytes) = (Sequence.zero, UInt64(0), UInt64(0))
        for position in 0..<head.count {
            let row = head[position]
            if row.sequence < tail.firstSequence || removals.isGone(row.sequence) { continue }
            guard row.sequence < committed.nextSequence, bytes < Self.archiveRunBytes,
                count < Self.archiveRunMessages, isOverLimit(row, header, expiry)
            else { break }
            header.liveMessages -= min(header.liveMessages, 1)
            header.liveBytes -= min(header.liveBytes, UInt64(row.length))
            count += 1
            bytes += UInt64(row.length)
            last = row.sequence
        }
        guard count > 0 else { return nil }
        return ArchiveRun(first: tail.firstSequence, last: last, count: count, bytes: bytes)
    }

    /// Whether the topic still retains exactly the messages of `run`.
    public func isCurrent(_ run: ArchiveRun) -> Bool {
        let start = max(run.first, tail.firstSequence)
        guard run.last >= start, run.last < tail.nextSequence else { return false }
        let span = run.last.rawValue - start.rawValue + 1
        let gone = removals.goneCount(from: start, to: run.last.next)
        return span >= gone && span - gone == run.count
    }

    /// Whether a message is retained, and this leader has not decided to delete it.
    public func isKept(_ sequence: Sequence) -> Bool {
        sequence >= tail.firstSequence && !removals.isGone(sequence)
    }

    /// Records that the archive has `run`, so that retention may delete its messages.
    public mutating func archived(_ run: ArchiveRun) { archivedRun = run }

    /// Forgets the archived run, because another node may lead now.
    public mutating func forgetArchived() { archivedRun = nil }

    /// The first sequence that retention may not delete yet, because it is not archived.
    var archiveEnd: Sequence {
        guard configuration.isArchived else { return Sequence(.max) }
        return archivedRun.map { $0.last.next } ?? .zero
    }

    /// Forgets the archived run if any of its messages have been deleted.
    public mutating func checkArchived() {
        guard let run = archivedRun, !isCurrent(run) else { return }
        archivedRun = nil
    }
}
