import WiberBase
import WiberSubject

/// A position among the rows of one subject, in files and in memory.
struct RowCursor {
    private typealias Rows = ArraySlice<MessageIndex.Row>

    let subject: [UInt8]
    private(set) var read: IndexRead?
    private(set) var isDone = false
    private let order: SubjectCursor.Order
    /// The sequences that have not been looked at are `start..<end`.
    private var start = Sequence.zero
    private var end: Sequence
    /// When going backwards, the sequence from which messages may have arrived unseen.
    private var unseen: Sequence?
    private var quiet: QuietRange?
    /// The size of the next read, which starts small because most callers want one message.
    private var rowsMax: Int

    init(_ subject: [UInt8], _ order: SubjectCursor.Order, before end: Sequence = Sequence(.max)) {
        self.subject = subject
        self.order = order
        self.end = end
        rowsMax = order == .newestFirst ? 1 : 64
    }

    /// Takes one step, which may find no rows or start a read.
    ///
    /// - Precondition: No read is under way.
    mutating func nextPart(in view: IndexView) -> SubjectCursor.Part? {
        if order == .newestFirst { restartIfOverwritten(in: view) }
        let rows = read.take().map { takeAnswer(of: $0, in: view) } ?? takeRows(in: view)
        isDone = rest(in: view).isEmpty
        return rows.isEmpty ? nil : SubjectCursor.Part(subject: subject, rows: rows, isWhole: false)
    }

    private func rest(in view: IndexView) -> Range<Sequence> {
        (min(start, end)..<end).clamped(to: view.bounds)
    }

    /// Goes back to the newest row if a new message may have replaced those that are left.
    private mutating func restartIfOverwritten(in view: IndexView) {
        let next = view.bounds.upperBound
        defer { unseen = next }
        guard let first = unseen.map({ quiet?.skip(from: $0) ?? $0 }), first < next else { return }
        let memory = view.rows(of: subject, in: first..<next)
        guard first < memory.start || view.hasMessage(among: memory.rows) else { return }
        end = next
        read = nil
        quiet = nil
    }

    private mutating func takeAnswer(of read: IndexRead, in view: IndexView) -> Rows {
        guard let answer = read.answer else { return [] }
        let rows = answer.rows.isEmpty ? [] : answer.rows.rows(0).within(view.bounds)
        switch order {
        case .newestFirst: end = answer.rest?.range.upperBound ?? read.query.range.lowerBound
        case .oldestFirst:
            start = answer.rest?.range.lowerBound ?? read.query.range.upperBound
            // The subject is no longer taken for absent, so there is no need to chase its writer.
            if view.hasMessage(among: rows) { end = min(end, view.bounds.upperBound) }
        }
        return rows
    }

    /// Takes the next rows from the memory, or starts to read them.
    private mutating func takeRows(in view: IndexView) -> Rows {
        if order == .oldestFirst, let quiet { start = quiet.skip(from: rest(in: view).lowerBound) }
        let rest = rest(in: view)
        let memory = view.rows(of: subject, in: rest)
        let stored = (.zero..<memory.start).clamped(to: rest)
        let isStoredNext = !stored.isEmpty && (order == .oldestFirst || memory.rows.isEmpty)
        if isStoredNext, view.mayHaveStored(subject) {
            // The cached rows may be evicted before they have their turn.
            let range = order == .oldestFirst ? view.storedRange?.clamped(to: rest) : nil
            startRead(range ?? stored, in: view)
            return []
        }
        let isAll = memory.rows.count <= SubjectCursor.rowsMax
        switch order {
        case .oldestFirst:
            let rows = memory.rows.prefix(SubjectCursor.rowsMax)
            start = isAll ? rest.upperBound : memory.rows[rows.endIndex].sequence
            return rows
        case .newestFirst:
            let rows = memory.rows.suffix(SubjectCursor.rowsMax)
            end = isAll && stored.isEmpty ? .zero : rows.first?.sequence ?? .zero
            return rows
        }
    }

    private mutating func startRead(_ range: Range<Sequence>, in view: IndexView) {
        let target: IndexQuery.Target =
            order == .oldestFirst ? .oldest(of: subject) : .newest(of: subject)
        read = view.start(IndexQuery(target, in: range, rowsMax: rowsMax))
        rowsMax = min(SubjectCursor.rowsMax, 64 * rowsMax)
        let watcher = QuietRange(subject, from: unseen ?? range.upperBound)
        view.watchers.add(watcher)
        quiet = watcher
    }
}

/// Sequences that have moved to the files during a read, and have no message of one subject.
private final class QuietRange: RowWatcher {
    private let subject: [UInt8]
    private var range: Range<Sequence>

    init(_ subject: [UInt8], from start: Sequence) {
        self.subject = subject
        range = start..<start
    }

    /// The first sequence from `start` on that may have a message of the subject.
    func skip(from start: Sequence) -> Sequence { range.contains(start) ? range.upperBound : start }

    func willStore(_ view: IndexView) -> Int {
        guard range.upperBound < view.end else { return 0 }
        let memory = view.rows(of: subject, in: range.upperBound..<view.end)
        if memory.start <= range.upperBound, !view.hasMessage(among: memory.rows) {
            range = range.lowerBound..<view.end
        }
        return MessageIndex.subjectSteps
    }
}
