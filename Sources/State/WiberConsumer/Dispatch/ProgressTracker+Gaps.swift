import WiberBase

/// Catching up with the gaps that deletions have left in the topic.
extension ProgressTracker {
    /// Moves the positions up to `start`, or to an unfinished message before it.
    mutating func skip(to start: Sequence) {
        let start = min(start, progress.firstUnfinished ?? start)
        guard start > progress.marks.ackFloor.stream.next else { return }
        updateMarks(.soon) { marks in
            marks.cursor = max(marks.cursor, start)
            marks.delivered.stream = max(marks.delivered.stream, start.previous)
        }
        raiseFloor()
    }

    /// Drops the open messages that the topic deleted before the earlier leader could log that.
    mutating func finishMissing(_ host: any DispatchHost) {
        var deleted: [Sequence] = []
        progress.open.visitAll { open in
            if host.firstKept(from: open.sequence) != open.sequence {
                deleted.append(open.sequence)
            }
        }
        let outcome: Outcome = host.deletions.explainsGaps ? .deleted : .unknown
        for sequence in deleted { finish(from: sequence, to: sequence.next, as: outcome) }
    }
}
