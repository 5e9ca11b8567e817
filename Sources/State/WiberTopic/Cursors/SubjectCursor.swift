public import WiberBase
public import WiberSubject

/// A position among the index rows of the subjects that a walk visits, in files and in memory.
///
/// Subjects come in byte order. A subject that has a message throughout the walk is shown with a
/// message that exists, even if it is overwritten while the cursor waits for the files.
///
/// Copies of a cursor share its reads, so only one of them may continue.
public struct SubjectCursor {
    /// The order in which the parts of one subject come.
    public enum Order: Sendable {
        /// Each row is shown once.
        case oldestFirst
        /// The subject starts again if it gets a new message within the range.
        case newestFirst
    }

    /// Consecutive rows of one subject.
    public struct Part {
        /// The subject.
        public let subject: [UInt8]
        /// Between 1 and ``SubjectCursor/rowsMax`` rows, oldest first, which may be deleted.
        public let rows: ArraySlice<MessageIndex.Row>
        /// Whether the subject is known to have no other part.
        public let isWhole: Bool
    }

    /// The rows that a visitor wants to see next.
    public enum Next {
        /// The subject's next part, if there is one.
        case more
        /// The next subject.
        case nextSubject
        /// The same subject's rows before a sequence, oldest first.
        case rewind(before: Sequence)
    }

    /// Sees a part, and adds the number of rows that it has looked at to `steps`.
    public typealias Visitor = (Part, _ steps: inout Int) -> Next

    /// The maximum number of rows in a part, and in the answer to a read.
    public static let rowsMax = 2_048

    private let order: Order
    private let seesUncommitted: Bool
    /// The subjects after `current`.
    private var walk: SubjectWalk
    /// The subject that is read on its own, because it is large or the only one.
    private var current: RowCursor?
    private var page: StoredPage?

    /// Creates a cursor that has not started.
    public init(_ walk: SubjectWalk, _ order: Order, seesUncommitted: Bool = false) {
        self.walk = walk
        self.order = order
        self.seesUncommitted = seesUncommitted
        guard !walk.isDone, walk.prefixLength == nil else { return }
        current = RowCursor(walk.pattern, order)
        self.walk.finish()
    }

    /// Whether all subjects have been visited.
    public var isDone: Bool { walk.isDone && current == nil }

    /// The read that must end before the cursor can move.
    public var pendingRead: IndexRead? {
        let read = current == nil ? page?.read : current?.read
        return read?.hasEnded == false ? read : nil
    }

    /// The approximate memory for rows that have been read and not visited, in bytes.
    public var byteCount: Int {
        (page?.byteCount ?? 0) + (current?.read?.answer?.rows.byteCount ?? 0)
    }

    /// Shows `visit` the next rows in `range`, unless the topic's index is incomplete.
    ///
    /// The call ends after `most` steps for subjects, or with the part that completes `most` steps
    /// for rows. The range must not grow between calls.
    ///
    /// - Returns: The number of steps taken, which is 0 if the cursor could not move.
    public mutating func advance(
        in topic: borrowing TopicState,
        _ range: Range<Sequence>,
        most: Int,
        visit: Visitor
    ) -> Int {
        guard let view = IndexView(topic, range, seesUncommitted: seesUncommitted) else { return 0 }
        var (subjectSteps, rowSteps) = (0, 0)
        while !isDone, pendingRead == nil, max(subjectSteps, rowSteps) < most {
            if var rows = current.take() {
                subjectSteps += MessageIndex.subjectSteps
                let next = rows.nextPart(in: view).map { visit($0, &rowSteps) } ?? .more
                if case .more = next, !rows.isDone { current = rows }
                rewind(rows.subject, if: next)
            } else if preparePage(in: view) {
                let count = max(1, (most - subjectSteps) / MessageIndex.subjectSteps)
                let seen = visitSubjects(in: view, count: count, most: most, &rowSteps, visit)
                subjectSteps += seen * MessageIndex.subjectSteps
            } else {
                subjectSteps += MessageIndex.subjectSteps
            }
        }
        if walk.isDone { page = nil }
        page?.skip(to: walk.position)
        return subjectSteps + rowSteps
    }

    /// Returns whether the page and the memory together have all rows of the next subject.
    private mutating func preparePage(in view: IndexView) -> Bool {
        guard let stored = view.storedRange else {
            page = nil
            return true
        }
        if let page, page.takeAnswer(), page.end >= stored.upperBound {
            guard !page.covers(walk.position) else { return true }
            if page.limit?.isLarge == true, page.limit?.subject == walk.position {
                var steps = 0
                let isMatch = walk.position.withUnsafeBytes { walk.matches($0, steps: &steps) }
                if isMatch { current = RowCursor(walk.position, order) }
                walk.resume(at: walk.position + [0])
                self.page = nil
                return false
            }
        }
        page = StoredPage(walk, stored, in: view)
        return false
    }

    /// Merges the page with up to `count` subjects in memory, and returns how many it looked at.
    private mutating func visitSubjects(
        in view: IndexView,
        count: Int,
        most: Int,
        _ steps: inout Int,
        _ visit: Visitor
    ) -> Int {
        let (page, start) = (page, max(view.bounds.lowerBound, page?.end ?? .zero))
        var (memory, seen) = (walk, 1)
        var stop: [UInt8]?
        if start < view.bounds.upperBound {
            seen = view.index.advance(&memory, most: count) { number in
                let subject = view.index.subject(number)
                guard page?.covers(subject) != false else { return false }
                let rows = view.index.rows(number, from: start, before: view.bounds.upperBound)
                stop = visitStored(before: subject, in: view, most: most, &steps, visit)
                if stop == nil { stop = show(subject, rows, in: view, most: most, &steps, visit) }
                return stop == nil
            }
        } else {
            memory.finish()
        }
        var end = memory.isDone ? nil : memory.position
        if let page, end.map(page.covers) != true { end = page.limit?.subject }
        if stop == nil { stop = visitStored(before: end, in: view, most: most, &steps, visit) }
        if let next = stop ?? end { walk.resume(at: next) } else { walk.finish() }
        return seen
    }

    /// Visits the page's subjects before `end`, and returns where to resume if it stops early.
    private mutating func visitStored(
        before end: [UInt8]?,
        in view: IndexView,
        most: Int,
        _ steps: inout Int,
        _ visit: Visitor
    ) -> [UInt8]? {
        while let subject = page?.nextSubject(before: end) {
            if let stop = show(subject, [], in: view, most: most, &steps, visit) { return stop }
            steps += MessageIndex.subjectSteps
        }
        return nil
    }

    /// Visits a subject with its rows from the page, and returns where to resume if the step ends.
    private mutating func show(
        _ subject: [UInt8],
        _ recent: ArraySlice<MessageIndex.Row>,
        in view: IndexView,
        most: Int,
        _ steps: inout Int,
        _ visit: Visitor
    ) -> [UInt8]? {
        guard steps < most else { return subject }
        let stored = page?.takeRows(of: subject).within(view.bounds) ?? []
        if stored.count + recent.count > Self.rowsMax {
            current = RowCursor(subject, order)
        } else if case let rows = stored.followed(by: recent), !rows.isEmpty {
            rewind(subject, if: visit(Part(subject: subject, rows: rows, isWhole: true), &steps))
        }
        return current == nil ? nil : subject + [0]
    }

    private mutating func rewind(_ subject: [UInt8], if next: Next) {
        guard case .rewind(let end) = next else { return }
        current = RowCursor(subject, .oldestFirst, before: end)
    }
}
