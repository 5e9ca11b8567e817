import WiberBase
import WiberLog
public import WiberSubject

/// A query, and the files from which to answer it.
public struct IndexLookup: Sendable {
    /// A file, and whether its filter in memory has already matched the query's subject.
    public typealias Source = (file: IndexFile, isFilterChecked: Bool)

    /// The most rows in an answer for one subject.
    private static let rowsMax = 1 << 16
    /// The size from which the answer of a walk takes no further row.
    private static let answerBytesMax = 512 << 10
    /// The cost of a step of matching a pattern, in units of reading one byte.
    private static let matchWork = 8

    /// The query.
    public let query: IndexQuery
    /// The files that overlap the query's range, oldest first.
    public let files: [Source]

    /// Creates a lookup in files whose ranges do not overlap, in any order.
    public init(_ query: IndexQuery, files: [Source]) {
        self.query = query
        self.files = files.filter { $0.file.rowCount > 0 && $0.file.range.overlaps(query.range) }
            .sorted { $0.file.range.lowerBound < $1.file.range.lowerBound }
    }

    func answer(on disk: any Disk) throws(IndexDamage) -> IndexAnswer {
        switch query.target {
        case .oldest(let subject): try rows(of: subject, isNewest: false, on: disk)
        case .newest(let subject): try rows(of: subject, isNewest: true, on: disk)
        case .walk(let walk, let start): try rows(of: walk, from: start, on: disk)
        }
    }

    // MARK: One subject

    private func rows(
        of subject: [UInt8],
        isNewest: Bool,
        on disk: any Disk
    ) throws(IndexDamage) -> IndexAnswer {
        let most = min(max(1, query.rowsMax), Self.rowsMax)
        // One more row shows whether the query has a rest.
        var search = RowSearch(subject: SubjectBuffer(subject), wanted: most + 1, disk: disk)
        for (file, isChecked) in isNewest ? files.reversed() : files where !search.isComplete {
            if !isChecked, try !file.mayContain(subject, on: disk) { continue }
            let range = query.range.clamped(to: file.range)
            let values = range.lowerBound.rawValue..<range.upperBound.rawValue
            try isNewest ? search.addNewest(values, of: file) : search.addOldest(values, of: file)
        }
        var answer = IndexAnswer()
        var rows = search.rows.prefix(most)
        if search.isComplete, let last = rows.last?.sequence {
            answer.rest = query
            answer.rest?.range =
                isNewest ? query.range.lowerBound..<last : last.next..<query.range.upperBound
        }
        if isNewest { rows.reverse() }
        guard let first = rows.popFirst() else { return answer }
        subject.withUnsafeBytes { answer.rows.append($0, first) }
        for row in rows { answer.rows.append(row) }
        return answer
    }

    // MARK: Walks

    private func rows(
        of walk: SubjectWalk,
        from start: Sequence,
        on disk: any Disk
    ) throws(IndexDamage) -> IndexAnswer {
        var answer = IndexAnswer()
        guard !walk.isDone, let stepBytes = files.first?.file.stepBytes else { return answer }
        let literal = walk.prefixLength == nil ? SubjectBuffer(walk.pattern) : nil
        var inputs: [IndexFile] = []
        for (file, isChecked) in files {
            if literal != nil, !isChecked, try !file.mayContain(walk.pattern, on: disk) { continue }
            inputs.append(file)
        }
        let range = query.range.lowerBound.rawValue..<query.range.upperBound.rawValue
        let position = SubjectBuffer(walk.position)
        var cursor = try MergedCursor(inputs, from: position, start.rawValue, on: disk)
        var subject = SubjectBuffer()
        var isMatch: Bool?
        var isListed = false
        while !cursor.isAtEnd {
            var steps = 0
            let isNew =
                isMatch == nil || !cursor.isRepeat && subject.compare(to: cursor.subject) != 0
            if isNew {
                cursor.subject.withBytes { subject.replace(from: 0, with: $0[...]) }
                let isLiteral = literal.map { $0.compare(to: subject) == 0 }
                guard isLiteral ?? subject.withBytes({ walk.sharesPrefix($0) }) else { break }
                if literal == nil, subject.withBytes({ SubjectWalk.isAlias($0) }) {
                    var rest = walk
                    rest.skipAliases()
                    answer.rest = query
                    answer.rest?.target = .walk(rest, from: .zero)
                    break
                }
                isMatch = isLiteral ?? subject.withBytes { walk.matches($0, steps: &steps) }
                isListed = false
            }
            let sequence = Sequence(rawValue: cursor.sequence)
            let isWanted = isMatch == true && range.contains(cursor.sequence)
            if cursor.work >= stepBytes / 2 || isWanted && isFull(answer.rows) {
                var rest = walk
                rest.resume(at: subject.bytes)
                answer.rest = query
                answer.rest?.target = .walk(rest, from: isNew ? .zero : sequence)
                break
            }
            if isWanted {
                let row = MessageIndex.Row(sequence: sequence, length: cursor.length)
                if isListed {
                    answer.rows.append(row)
                } else {
                    subject.withBytes { answer.rows.append($0, row) }
                }
                isListed = true
            }
            cursor.work += steps * Self.matchWork
            let mayHaveMore = isMatch == true && cursor.sequence < range.upperBound
            try cursor.advance(skippingTo: mayHaveMore ? range.lowerBound : .max)
        }
        return answer
    }

    private func isFull(_ rows: SubjectRows) -> Bool {
        rows.rowCount >= max(1, query.rowsMax) || rows.byteCount >= Self.answerBytesMax
    }
}

/// Collects the rows of one subject from one end, file by file.
private struct RowSearch {
    let subject: SubjectBuffer
    let wanted: Int
    let disk: any Disk
    /// The rows in the order of the search, which may be more than are wanted.
    var rows: [MessageIndex.Row] = []

    var isComplete: Bool { rows.count >= wanted }

    mutating func addOldest(_ range: Range<UInt64>, of file: IndexFile) throws(IndexDamage) {
        var cursor = try FileCursor(file, near: subject, range.lowerBound, on: disk)
        try add(range, from: &cursor, upTo: wanted)
    }

    /// Reads one leaf after the other backward, because entries can only be decoded forward.
    mutating func addNewest(_ range: Range<UInt64>, of file: IndexFile) throws(IndexDamage) {
        var end = range.upperBound
        while end > range.lowerBound, !isComplete {
            var cursor = try FileCursor(file, near: subject, end - 1, on: disk)
            let first = cursor.leaf.sequence
            let mayStartEarlier = cursor.leaf.subject.compare(to: subject) == 0 && first < end
            let count = rows.count
            try add(range.lowerBound..<end, from: &cursor, upTo: .max)
            rows[count...].reverse()
            guard mayStartEarlier else { return }
            end = first
        }
    }

    private mutating func add(
        _ range: Range<UInt64>,
        from cursor: inout FileCursor,
        upTo count: Int
    ) throws(IndexDamage) {
        try cursor.seek(subject, range.lowerBound)
        var isSubject = cursor.leaf.subject.compare(to: subject) == 0
        while isSubject, !cursor.leaf.isAtEnd, cursor.leaf.sequence < range.upperBound,
            rows.count < count
        {
            rows.append(cursor.row)
            try cursor.advance()
            isSubject = !cursor.leaf.isNewSubject
        }
    }
}
