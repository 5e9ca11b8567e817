import Testing
import WiberBase
import WiberSubject

@testable import WiberTopic

/// A leader whose budget holds no subject, and which drives its index files as the node does.
final class CachingLeader {
    let budget: SubjectBudget
    let files: MemoryStoredRows
    var topic: TopicState
    private(set) var log: [Chunk] = []
    private var term: UInt64 = 1

    init(limit: UInt64? = nil, rowsMax: Int = 3, sharing other: SubjectBudget? = nil) {
        var settings = configuration(.init(maxPerSubject: limit))
        settings.allowsRollup = true
        budget = other ?? SubjectBudget(limit: 0)
        files = MemoryStoredRows(rowsMax: rowsMax)
        topic = TopicState(configuration: settings, subjects: budget)
        _ = topic.prepareIndex()
        topic.useStoredRows(files, before: .zero)
    }

    private var entry: EntryID { EntryID(index: LogIndex(UInt64(log.count + 1)), term: Term(term)) }

    @discardableResult
    func publish(
        _ subject: String,
        _ conditions: PublishConditions = PublishConditions()
    ) -> Admission {
        if !topic.fits(length: 64, wall: Timestamp(1)) { commit() }
        return topic.publish("x", subject: subject, conditions, wall: 1)
    }

    /// Commits the open chunk and all queued removals.
    func commit() {
        if !topic.isBuilderEmpty {
            let entry = entry
            follow(topic.finish(group: GroupID(7), entry: entry, expiry: .zero))
        }
        while case let entry = entry,
            let trim = topic.trimChunk(group: GroupID(7), entry: entry, wall: .zero, expiry: .zero)
        {
            follow(trim)
        }
    }

    private func follow(_ chunk: Chunk) {
        topic.follow(chunk)
        log.append(chunk)
    }

    /// Loses all that is not in the log, and leads the next term.
    func failOver() {
        topic.discardBuilder()
        term += 1
        follow(topic.control(.noOp, [], group: GroupID(7), entry: entry, wall: .zero))
        topic.beginLeading()
    }

    /// Moves the applied rows to the files, and evicts all that it can.
    func spill() {
        var extraction = RowExtraction(topic.unwrittenSequences)
        while !extraction.isDone, topic.extractRows(&extraction, most: 7) != nil {}
        #expect(extraction.isDone)
        files.add(extraction.rows)
        topic.didStoreRows(before: extraction.range.upperBound)
        _ = topic.evictSubjects(most: .max)
        topic.checkSubjects()
    }

    /// Loads the subjects of a run, while files are written and subjects are evicted.
    func load(_ needs: [(pattern: String, need: SubjectNeed)]) {
        for _ in 0..<1_000 {
            guard let loader = topic.subjectLoader else { return }
            let missing = needs.count { pattern, need in
                Array(pattern.utf8).withUnsafeBytes {
                    !loader.load(matching: $0, need, for: .run, in: &topic)
                }
            }
            guard missing > 0 else { return }
            spill()
            files.answerAll()
        }
        Issue.record("the subjects were never loaded together")
    }

    /// Runs the background work to its end.
    func finishRemovals() {
        for _ in 0..<1_000 where topic.hasDeferredRemovals {
            topic.continueSubjectWork(now: .zero, most: 10_000)
            files.answerAll()
            commit()
        }
        #expect(!topic.hasDeferredRemovals)
    }
}
