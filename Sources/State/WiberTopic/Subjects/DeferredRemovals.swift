import WiberBase
import WiberSubject

/// The rollups and per-subject limits that a leader finishes in the background.
///
/// A publish deletes only a limited number of messages, whose rows are in memory. A purge deletes
/// the rest page by page. Meanwhile the chunks' flags tell the next leader to finish the work.
struct DeferredRemovals {
    /// The messages to delete.
    enum Kind {
        /// All earlier messages of one subject.
        case rollup
        /// All earlier messages of the subjects that match a pattern.
        case wildcardRollup
        /// The messages of one subject that exceed its limit.
        case excess
    }

    private struct Key: Hashable {
        let kind: Kind
        let subject: [UInt8]
    }

    private struct Pending {
        let key: Key
        let purge: SubjectPurge
        var progress = SubjectPurge.Progress()
    }

    /// The number of purges that are under way together.
    private static let tasksMax = 32
    /// The number of subjects beyond which work that can wait is not added.
    private static let subjectsMax = 4_096

    /// The sequence up to which each waiting or running purge must get.
    private var ends: [Key: Sequence] = [:]
    private var waiting = RingBuffer<Key>()
    private var tasks = RingBuffer<Pending>()
    private var rollupCount = 0

    var isEmpty: Bool { ends.isEmpty }
    var isFull: Bool { ends.count >= Self.subjectsMax }
    var hasRollups: Bool { rollupCount > 0 }

    /// The sequence before which an unfinished rollup deletes a subject's messages, or zero.
    func rollupEnd(of subject: [UInt8]) -> Sequence {
        ends[Key(kind: .rollup, subject: subject)] ?? .zero
    }

    mutating func add(_ kind: Kind, of subject: [UInt8], before end: Sequence) {
        let key = Key(kind: kind, subject: subject)
        guard ends.updateValue(max(end, ends[key] ?? end), forKey: key) == nil else { return }
        waiting.append(key)
        if kind != .excess { rollupCount += 1 }
    }

    /// Continues the purges of a topic in turn, for about `most` steps.
    static func advance(in topic: inout TopicState, most: Int) {
        guard !topic.subjects.deferred.isEmpty, !topic.limitsWait, topic.prepareIndex() else {
            return
        }
        let limit = topic.configuration.retention.maxPerSubject
        let stop = topic.subjects.steps + most
        topic.subjects.deferred.startWaiting(limit: limit ?? .max)
        for _ in 0..<topic.subjects.deferred.tasks.count where topic.subjects.steps < stop {
            guard var task = topic.subjects.deferred.tasks.popFirst() else { break }
            // A new limit has a sweep of its own.
            let isObsolete = task.key.kind == .excess && task.purge.keep != limit
            if !isObsolete { task.purge.advance(&task.progress, in: &topic) }
            if isObsolete || task.progress.isDecided {
                topic.subjects.deferred.finish(task)
            } else {
                topic.subjects.deferred.tasks.append(task)
            }
        }
    }

    private mutating func startWaiting(limit: UInt64) {
        while tasks.count < Self.tasksMax, let key = waiting.popFirst(), let end = ends[key] {
            let keep = key.kind == .excess ? limit : 0
            let purge = SubjectPurge(pattern: key.subject, before: end, keep: keep)
            var task = Pending(key: key, purge: purge)
            if key.kind != .wildcardRollup {
                // A stored subject may look like a pattern.
                task.progress.cursor = SubjectCursor(
                    SubjectWalk(literal: key.subject),
                    keep > 0 ? .newestFirst : .oldestFirst,
                    seesUncommitted: true
                )
            }
            tasks.append(task)
        }
    }

    private mutating func finish(_ task: Pending) {
        guard ends[task.key] == task.purge.before else { return waiting.append(task.key) }
        ends[task.key] = nil
        if task.key.kind != .excess { rollupCount -= 1 }
    }
}
