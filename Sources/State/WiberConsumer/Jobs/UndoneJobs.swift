import WiberBase

/// The recent jobs that were delivered and have left the consumer without being done.
///
/// A receipt has no job ID, so this is how a repeated success is told from one that came too late
/// (docs/design/jobs.md#answers-and-leases). Such jobs are much rarer than those that are done.
struct UndoneJobs: Sendable {
    static let countMax = 4_096

    /// Nothing is known about the jobs before this sequence.
    private(set) var floor: Sequence
    private var sequences = SequenceBitmap()

    init(floor: Sequence) { self.floor = floor }

    var memoryBytes: Int { sequences.memoryBytes }

    var all: [Sequence] {
        Array(
            sequence(state: Sequence.zero) { start in
                let next = sequences.first(from: start)
                start = next?.next ?? start
                return next
            }
        )
    }

    /// Returns whether a job that the consumer has finished is certain to be done.
    func isDone(_ sequence: Sequence) -> Bool { sequence >= floor && !sequences.contains(sequence) }

    mutating func insert(_ sequence: Sequence) {
        guard sequence >= floor else { return }
        sequences.insert(sequence)
        if sequences.count > Self.countMax, let first = sequences.first {
            raiseFloor(to: first.next)
        }
    }

    mutating func raiseFloor(to new: Sequence) {
        guard new > floor else { return }
        floor = new
        sequences.remove(from: .zero, to: new)
    }

    mutating func remove(_ sequence: Sequence) {
        sequences.remove(from: sequence, to: sequence.next)
    }
}

extension UndoneJobs {
    /// The contents of a log record.
    struct Change: Equatable {
        var floor: Sequence
        var added: [Sequence] = []
        /// The dead jobs that a late answer has made done.
        var removed: [Sequence] = []

        func encode(into bytes: inout [UInt8]) {
            bytes.appendInteger(floor.rawValue)
            for list in [added, removed] {
                bytes.appendInteger(UInt16(list.count))
                for sequence in list { bytes.appendInteger(sequence.rawValue) }
            }
        }
    }
}

extension UndoneJobs.Change {
    init(from reader: inout ByteReader) throws(CodecError) {
        func list() throws(CodecError) -> [Sequence] {
            var list: [Sequence] = []
            for _ in 0..<(try reader.integer(UInt16.self)) {
                list.append(try ConsumerRecord.sequence(&reader))
            }
            return list
        }
        floor = try ConsumerRecord.sequence(&reader)
        added = try list()
        removed = try list()
    }
}

extension ConsumerProgress {
    mutating func apply(_ change: UndoneJobs.Change) {
        if undone == nil { undone = UndoneJobs(floor: change.floor) }
        undone?.raiseFloor(to: change.floor)
        for sequence in change.removed { undone?.remove(sequence) }
        for sequence in change.added { undone?.insert(sequence) }
    }
}

/// The leader's changes to the ``UndoneJobs`` that are not in the log yet.
struct UndoneLog {
    private var added: UndoneJobs?
    private var removed: [Sequence] = []

    /// Starts the list of a queue that has none, for example after a restore.
    mutating func begin(in progress: inout ConsumerProgress) {
        guard progress.undone == nil else { return }
        progress.undone = UndoneJobs(floor: progress.firstUnfinished ?? progress.cursor)
        added = progress.undone
    }

    /// Notes the end of a message, if its consumer is that of a queue.
    mutating func note(_ job: OpenMessage, as outcome: Outcome, in undone: inout UndoneJobs?) {
        guard let floor = undone?.floor, job.deliveries > 0, outcome != .acknowledged else {
            return
        }
        // The removal of a job precedes the record of its success, which a failover can lose.
        if outcome == .unknown, job.phase == .running { return }
        undone?.insert(job.sequence)
        if added == nil { added = UndoneJobs(floor: floor) }
        added?.insert(job.sequence)
    }

    /// Notes the end of the waiting retries in `start..<end`.
    mutating func noteRetries(
        from start: Sequence,
        to end: Sequence,
        as outcome: Outcome,
        in progress: inout ConsumerProgress
    ) {
        guard progress.undone != nil else { return }
        let table = progress.retryTable
        table.visit(from: start) { retry in
            if retry.sequence < end { note(OpenMessage(retry), as: outcome, in: &progress.undone) }
            return retry.sequence < end
        }
    }

    /// Notes that a late answer has made a dead job done.
    mutating func noteDone(_ sequence: Sequence, in undone: inout UndoneJobs?) {
        guard let floor = undone?.floor, sequence >= floor, undone?.isDone(sequence) == false,
            removed.count < UndoneJobs.countMax
        else { return }
        undone?.remove(sequence)
        added?.remove(sequence)
        removed.append(sequence)
    }

    /// Writes the changes, which must precede the runs that end their jobs.
    mutating func write(of undone: UndoneJobs?, id: UInt64, to writer: inout RecordWriter) {
        guard added != nil || !removed.isEmpty, let floor = undone?.floor else { return }
        let change = UndoneJobs.Change(floor: floor, added: added?.all ?? [], removed: removed)
        writer.append(.undone(id: id, change))
        self = UndoneLog()
    }
}
