public import WiberBase
public import WiberSubject

/// The split of the subject index between the memory and its files
/// (docs/design/subject-index.md#index-files).
extension TopicState {
    /// The sequence before which the index's rows are in files, or zero without files.
    public var storedBefore: Sequence { subjects.index?.storedBefore ?? .zero }
    /// The index files, which become `nil` when the index is dropped or the log is discarded.
    public var storedRows: (any StoredRows)? { subjects.stored }
    /// Whether the index is needed however large the topic grows, so that it should have files.
    public var wantsLastingIndex: Bool { subjects.isWanted && subjects.isLasting }
    /// The memory of the subject index, in bytes.
    public var indexBytes: Int { subjects.charged.total }
    /// The part of ``indexBytes`` that cannot be evicted until it is in a file.
    public var unwrittenIndexBytes: Int { subjects.charged.unwritten }
    /// Whether publishes wait until some of this topic's rows are in a file.
    public var awaitsIndexWrite: Bool { subjects.holdsPublishes }
    /// Whether the indexing of the log waits for that too.
    public var pausesIndexing: Bool { subjects.awaitsWrite }

    /// Whether no row of a retained message has been evicted, so that memory alone answers.
    public var isIndexInMemory: Bool {
        subjects.index?.evictedBefore ?? .zero <= committed.firstSequence
    }

    /// Attaches files with the rows before `end`, unless the topic needs no index.
    ///
    /// Pass `nil` and zero to detach them. Rows that are then nowhere are indexed again.
    ///
    /// - Precondition: `end` is at most ``appliedNextSequence``.
    public mutating func useStoredRows(_ files: (any StoredRows)?, before end: Sequence) {
        subjects.use(files, before: end)
    }

    /// The applied and indexed sequences that are not in a file, which may be none.
    public var unwrittenSequences: Range<Sequence> {
        let end = min(subjects.index?.next ?? .zero, committed.nextSequence)
        return storedBefore..<max(storedBefore, end)
    }

    /// Copies rows of ``unwrittenSequences`` for about `most` steps of one lookup each.
    ///
    /// The copy lacks some of the messages whose deletion was applied before its last step.
    ///
    /// - Returns: The number of steps taken, or `nil` if the index no longer has these rows.
    public func extractRows(_ extraction: inout RowExtraction, most: Int) -> Int? {
        let range = extraction.range
        guard range.clamped(to: unwrittenSequences) == range else { return nil }
        return subjects.index?.extract(&extraction, most: most) { sequence in
            if Mutant.uncommittedRemovalUnindexed.isOn { return !isLive(sequence) }
            return isRemoved(sequence)
        }
    }

    /// Records that the attached files now have the rows before `end`, which may then be evicted.
    public mutating func didStoreRows(before end: Sequence) {
        guard let storedRows, end > storedBefore else { return }
        rowWatchers.willStore(before: end, in: self)
        subjects.use(storedRows, before: end)
    }

    /// Keeps the newest rows of a subject in memory, so that its next get needs no file.
    public mutating func cache(_ answer: IndexAnswer, of query: IndexQuery) {
        guard case .newest(let subject) = query.target,
            (1...TopicSubjects.loadedRowsMax).contains(answer.rows.rowCount)
        else { return }
        let rows = Array(answer.rows.rows(0).filter { !isRemoved($0.sequence) })
        let start = answer.rest?.range.upperBound ?? query.range.lowerBound
        subject.withUnsafeBytes {
            subjects.index?.cache(rows, of: $0, in: start..<query.range.upperBound)
        }
        subjects.charge()
    }

    /// Evicts for about `most` steps while ``SubjectBudget/needsEviction``, and returns the steps.
    public mutating func evictSubjects(most: Int) -> Int { subjects.evict(most: most) }
}
