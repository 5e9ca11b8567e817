import WiberBase
import WiberSubject
import WiberTopic

/// Index files in memory, which answer only when the test says so, and with few rows at a time.
final class MemoryStoredRows: StoredRows {
    /// The maximum number of rows in an answer, and of subjects that a walk looks at for it.
    var rowsMax: Int
    /// Whether `mayContain` knows which subjects are absent.
    var hasFilters = true
    /// The reads that have not ended, oldest first.
    private(set) var pending: [IndexRead] = []
    /// The number of reads that have been started.
    private(set) var readCount = 0
    private var rows: [[UInt8]: [MessageIndex.Row]] = [:]

    init(rowsMax: Int = 3) { self.rowsMax = rowsMax }

    func mayContain(_ subject: UnsafeRawBufferPointer) -> Bool {
        !hasFilters || rows[Array(subject)] != nil
    }

    func start(_ read: IndexRead) {
        pending.append(read)
        readCount += 1
    }

    /// Stores rows that are newer than those that their subjects already have.
    func add(_ batch: SubjectRows) {
        for position in 0..<batch.count {
            rows[Array(batch.subject(position)), default: []] += batch.rows(position)
        }
    }

    /// Drops the rows of deleted messages, as a merge does.
    func drop(where isGone: (Sequence) -> Bool) {
        rows = rows.mapValues { $0.filter { !isGone($0.sequence) } }.filter { !$0.value.isEmpty }
    }

    /// Answers the reads that are pending now, and returns whether there were any.
    @discardableResult
    func answerAll() -> Bool {
        let reads = pending
        pending = []
        for read in reads { read.end(with: answer(read.query)) }
        return !reads.isEmpty
    }

    /// Ends the pending reads without an answer.
    func discardAll() {
        let reads = pending
        pending = []
        for read in reads { read.end(with: nil) }
    }

    private func answer(_ query: IndexQuery) -> IndexAnswer {
        let most = min(rowsMax, query.rowsMax)
        var answer = IndexAnswer()
        var rest = query
        switch query.target {
        case .oldest(let subject):
            let all = rows(of: subject, in: query.range)
            append(all.prefix(most), of: subject, to: &answer)
            guard all.count > most else { return answer }
            rest.range = all[most - 1].sequence.next..<query.range.upperBound
        case .newest(let subject):
            let all = rows(of: subject, in: query.range)
            append(all.suffix(most), of: subject, to: &answer)
            guard all.count > most else { return answer }
            rest.range = query.range.lowerBound..<all[all.count - most].sequence
        case .walk(var walk, let start):
            guard let stop = follow(walk, from: start, in: query.range, most: most, &answer) else {
                return answer
            }
            walk.resume(at: stop.subject)
            rest.target = .walk(walk, from: stop.next)
        }
        answer.rest = rest
        return answer
    }

    /// Adds the next rows of a walk to `answer`, and returns where it has stopped before its end.
    private func follow(
        _ walk: SubjectWalk,
        from start: Sequence,
        in range: Range<Sequence>,
        most: Int,
        _ answer: inout IndexAnswer
    ) -> (subject: [UInt8], next: Sequence)? {
        let subjects = rows.keys
            .filter { !$0.lexicographicallyPrecedes(walk.position) }
            .filter { $0.withUnsafeBytes(walk.sharesPrefix) }
            .sorted { $0.lexicographicallyPrecedes($1) }
        var steps = 0
        for (count, subject) in subjects.enumerated() {
            let space = most - answer.rows.rowCount
            guard count < most, space > 0 else { return (subject, .zero) }
            guard subject.withUnsafeBytes({ walk.matches($0, steps: &steps) }) else { continue }
            let all = rows(of: subject, in: range).filter {
                subject != walk.position || $0.sequence >= start
            }
            append(all.prefix(space), of: subject, to: &answer)
            if all.count > space { return (subject, all[space].sequence) }
        }
        return nil
    }

    private func rows(of subject: [UInt8], in range: Range<Sequence>) -> [MessageIndex.Row] {
        rows[subject, default: []].filter { range.contains($0.sequence) }
    }

    private func append(
        _ found: ArraySlice<MessageIndex.Row>,
        of subject: [UInt8],
        to answer: inout IndexAnswer
    ) {
        guard let first = found.first else { return }
        subject.withUnsafeBytes { answer.rows.append($0, first) }
        for row in found.dropFirst() { answer.rows.append(row) }
    }
}
