import WiberLog

/// A position among the rows of several files, in the order of subjects and then of sequences.
struct MergedCursor {
    private var cursors: [FileCursor] = []
    /// The numbers of the cursors that have rows left, sorted so that the first row comes last.
    private var order: [Int] = []
    private var current = 0
    /// The effort since the first row was found, in units of reading one byte.
    var work = 0
    /// Whether the row is known to have the same subject as the row before the last move.
    private(set) var isRepeat = false

    /// Creates a cursor at the first row from a key on.
    ///
    /// The files' ranges must ascend and not overlap.
    init(
        _ files: [IndexFile],
        from subject: SubjectBuffer = SubjectBuffer(),
        _ sequence: UInt64 = 0,
        on disk: any Disk
    ) throws(IndexDamage) {
        cursors.reserveCapacity(files.count)
        for file in files {
            var cursor = try FileCursor(file, near: subject, sequence, on: disk)
            try cursor.seek(subject, sequence)
            cursors.append(cursor)
            enqueue(cursors.count - 1)
        }
    }

    var isAtEnd: Bool { order.isEmpty }
    var subject: SubjectBuffer { cursors[current].leaf.subject }
    var sequence: UInt64 { cursors[current].leaf.sequence }
    var length: UInt32 { cursors[current].leaf.length }

    /// Moves to the next row, but skips this file's rows of this subject before `sequence`.
    mutating func advance(skippingTo sequence: UInt64 = 0) throws(IndexDamage) {
        let before = cursors[current].bytesRead
        try cursors[current].advance(skippingTo: sequence)
        work += cursors[current].bytesRead - before
        isRepeat = !cursors[current].leaf.isAtEnd && !cursors[current].leaf.isNewSubject
        guard !isRepeat else { return }
        // A long subject can take few bytes in its page, and still much time to compare.
        work += subject.count / 16
        enqueue(order.removeLast())
    }

    private mutating func enqueue(_ number: Int) {
        defer { current = order.last ?? 0 }
        guard !cursors[number].leaf.isAtEnd else { return }
        var low = 0
        var high = order.count
        while low < high {
            let middle = (low + high) / 2
            let other = order[middle]
            let sign = cursors[number].leaf.subject.compare(to: cursors[other].leaf.subject)
            if sign < 0 || sign == 0 && number < other { low = middle + 1 } else { high = middle }
        }
        order.insert(number, at: low)
    }
}
