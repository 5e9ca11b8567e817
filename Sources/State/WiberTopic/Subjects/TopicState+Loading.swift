public import WiberBase
import WiberSubject

/// The leader's use of subjects whose rows are in index files.
extension TopicState {
    /// The loader that admission must use first, or `nil` if there is nothing to load.
    public var subjectLoader: SubjectLoader? {
        isIndexInMemory || !isIndexComplete ? nil : subjects.loader
    }

    /// Unpins the subjects of `count` messages after their admission, and makes space for them.
    public mutating func releaseSubjects(of purpose: SubjectLoader.Purpose, count: Int) {
        guard let loader = subjects.loader else { return }
        loader.release(purpose, in: &subjects.index)
        subjects.makeSpace(after: count)
    }

    /// Records that a subject may exceed its limit, and that only a sweep will find it.
    ///
    /// Subjects also exceed their limits while ``hasDeferredRemovals``, but those need no sweep.
    mutating func didLeaveExcess() {
        sweepSubjectsAgain()
        limitSweep.didLeaveExcess()
    }

    /// Whether rollups or limits continue in the background.
    public var hasDeferredRemovals: Bool { !subjects.deferred.isEmpty || !formerLimits.isEmpty }

    /// Whether replaced messages are still being deleted for a limit that has since changed.
    public var enforcesFormerLimit: Bool { !formerLimits.isEmpty }

    /// Whether a rollup that this leader has acknowledged may have removals that are not in the log.
    public var owesRemovals: Bool {
        removalQueueCount + held.count > 0 || subjects.deferred.hasRollups
    }

    /// Whether ``continueSubjectWork(now:most:)`` has anything to do.
    public var hasSubjectWork: Bool {
        hasDeferredRemovals || held.count > 0 || subjects.loader?.isInUse == true
    }

    /// Continues large rollups and limits for about `most` steps, and drops abandoned loads.
    public mutating func continueSubjectWork(now: Instant, most: Int) {
        if let loader = subjects.loader { loader.expire(at: now, in: &subjects.index) }
        DeferredRemovals.advance(in: &self, most: most)
        if most > 0 { FormerLimits.advance(in: &self) }
        HeldRemovals.release(in: &self)
    }

    /// The approximate work of ``checkSubjects()``, in entries.
    package var subjectCheckSize: Int { (index?.subjectCount ?? 0) / 4 }

    /// Checks the size and the pins of the subject index
    /// (docs/design/subject-index.md#pinned-subjects).
    package func checkSubjects() {
        guard let index else { return }
        index.checkConsistency()
        subjects.loader?.checkConsistency(of: index)
    }
}
