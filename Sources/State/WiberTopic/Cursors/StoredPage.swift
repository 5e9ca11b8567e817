import WiberBase
import WiberSubject

/// The rows before ``end`` of the next subjects of a walk, up to ``limit``.
final class StoredPage: RowWatcher {
    /// The rows of one range of sequences, and the position of the next subject among them.
    private struct Layer {
        var rows = SubjectRows()
        var next = 0

        var subject: ArraySlice<UInt8>? { next < rows.count ? rows.subject(next) : nil }
    }

    /// The number of layers at which the page stops following new files, and must be read again.
    private static let layersMax = 16
    /// The size at which a layer from the memory ends, in bytes.
    private static let layerBytes = 32 << 10

    /// The read for the first layer, until its answer has been taken.
    private(set) var read: IndexRead?
    private(set) var end: Sequence
    /// The first subject that the page lacks, and whether it has too many rows for any page.
    private(set) var limit: (subject: [UInt8], isLarge: Bool)?
    /// The answer, followed by the rows that have moved to the files since the read began.
    private var layers = [Layer()]
    private var walk: SubjectWalk
    private let rangeEnd: Sequence

    /// Starts to read the rows in `range` from the walk's position on.
    init(_ walk: SubjectWalk, _ range: Range<Sequence>, in view: IndexView) {
        let query = IndexQuery(.walk(walk, from: .zero), in: range, rowsMax: SubjectCursor.rowsMax)
        self.walk = walk
        end = range.upperBound
        rangeEnd = view.end
        read = view.start(query)
        view.watchers.add(self)
    }

    var byteCount: Int {
        layers.reduce(read?.answer?.rows.byteCount ?? 0) { $0 + $1.rows.byteCount }
    }

    /// Takes the rows of a read that has ended, or returns `false` if it has no answer.
    func takeAnswer() -> Bool {
        guard let read else { return true }
        guard let answer = read.answer else { return false }
        self.read = nil
        layers[0].rows = answer.rows
        guard case .walk(let rest, _)? = answer.rest?.target, !rest.isDone else { return true }
        let isOnly = layers[0].subject?.elementsEqual(rest.position) == true
        shorten(to: rest.position, isLarge: isOnly || rest.position == walk.position)
        return true
    }

    func covers(_ subject: [UInt8]) -> Bool {
        limit.map { subject.lexicographicallyPrecedes($0.subject) } ?? true
    }

    /// Records that the subjects before `position` have been taken.
    func skip(to position: [UInt8]) { walk.resume(at: position) }

    /// The first subject that has not been taken, unless it is at or after `stop`.
    func nextSubject(before stop: [UInt8]?) -> [UInt8]? {
        let first = layers.lazy.compactMap(\.subject).min { $0.lexicographicallyPrecedes($1) }
        guard let first, stop.map({ first.lexicographicallyPrecedes($0) }) != false else {
            return nil
        }
        return Array(first)
    }

    /// Takes a subject's rows, after those of all earlier subjects have been taken.
    func takeRows(of subject: [UInt8]) -> ArraySlice<MessageIndex.Row> {
        var rows: ArraySlice<MessageIndex.Row> = []
        for number in layers.indices where layers[number].subject == subject[...] {
            rows = rows.followed(by: layers[number].rows.rows(layers[number].next))
            layers[number].next += 1
        }
        return rows
    }

    func willStore(_ view: IndexView) -> Int {
        let newEnd = min(rangeEnd, view.end)
        guard view.memoryStart <= end, end < newEnd, layers.count < Self.layersMax else { return 0 }
        var (memory, saved, isLarge) = (walk, SubjectRows(), false)
        let seen = view.index.advance(&memory, most: SubjectCursor.rowsMax) { number in
            let subject = view.index.subject(number)
            let rows = view.index.rows(number, from: end, before: newEnd)
            isLarge = rows.count > SubjectCursor.rowsMax
            guard covers(subject), !isLarge, saved.byteCount < Self.layerBytes else { return false }
            if let first = rows.first { subject.withUnsafeBytes { saved.append($0, first) } }
            for row in rows.dropFirst() { saved.append(row) }
            return true
        }
        if !memory.isDone { shorten(to: memory.position, isLarge: isLarge) }
        if !saved.isEmpty { layers.append(Layer(rows: saved)) }
        end = newEnd
        return seen * MessageIndex.subjectSteps + saved.rowCount
    }

    private func shorten(to subject: [UInt8], isLarge: Bool) {
        if covers(subject) { limit = (subject, isLarge) }
    }
}
