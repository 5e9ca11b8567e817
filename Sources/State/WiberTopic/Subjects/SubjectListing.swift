import WiberBase
import WiberSubject

/// The subjects in the index files that match the wildcard of a condition or of a rollup.
struct SubjectListing {
    /// The number of rows in one answer.
    private static let rowsMax = 128
    /// The number of subjects for which an answer counts that has stopped among other subjects.
    private static let fruitlessCost = 64

    /// The subjects that have been found, of which some may be repeated or have no message.
    private(set) var subjects: [[UInt8]] = []
    /// The read whose answer has not been used yet.
    private(set) var read: IndexRead?
    /// The sequence before which all files have been searched.
    private var end = Sequence.zero
    private var cost = 0

    var isTooCostly: Bool { cost > TopicSubjects.wildcardSubjectsMax }

    /// Throws unless each matching subject that has a message has a number in `index`.
    func check(isIn index: MessageIndex) throws(AdmissionRefusal) {
        guard !isTooCostly else { throw .wildcardTooCostly }
        guard end >= index.evictedBefore,
            subjects.allSatisfy({ $0.withUnsafeBytes(index.number) != nil })
        else { throw .subjectsUnknown }
    }

    /// Uses an answer that has arrived, and starts the next read unless the listing has ended.
    mutating func advance(_ pattern: [UInt8], in topic: TopicState) {
        guard read?.hasEnded != false else { return }
        var query: IndexQuery?
        if let ended = read.take(), let answer = ended.answer {
            query = add(answer, in: topic)
            if query == nil { end = ended.query.range.upperBound }
        }
        let start = max(end, topic.firstSequence)
        if query == nil, start < topic.index?.evictedBefore ?? .zero {
            let target = IndexQuery.Target.walk(SubjectWalk(pattern: pattern), from: .zero)
            query = IndexQuery(target, in: start..<topic.storedBefore, rowsMax: Self.rowsMax)
        }
        guard let query, !isTooCostly else { return }
        let next = IndexRead(query)
        topic.storedRows?.start(next)
        read = next
    }

    /// Adds the subjects of an answer, and returns the query for those after them.
    private mutating func add(_ answer: IndexAnswer, in topic: TopicState) -> IndexQuery? {
        let (rows, before) = (answer.rows, subjects.count)
        for position in 0..<rows.count
        where
            position == rows.count - 1
            || rows.rows(position).contains(where: { !topic.isRemoved($0.sequence) })
        {
            subjects.append(Array(rows.subject(position)))
        }
        topic.subjects.count(steps: rows.rowCount)
        cost += subjects.count - before
        guard var rest = answer.rest, case .walk(var walk, _) = rest.target else { return nil }
        if rows.rowCount < Self.rowsMax { cost += Self.fruitlessCost }
        if walk.position == subjects.last {
            walk.resume(at: walk.position + [0])
            rest.target = .walk(walk, from: .zero)
        }
        return rest
    }
}
