import WiberBase
import WiberBroker
import WiberJetStream
import WiberShardContext
import WiberSubject
import WiberTopic

/// Deletes the messages that the last rollups of a frozen topic cover, and the schedules that have ended.
final class RollupRepair {
    /// The number of a subject's messages that are looked up, after which the rest is read.
    private static let lookupsMax = 64

    private let topic: FrozenTopic
    private let access: FrozenAccess

    /// The last rollup of the whole topic, of each subject, and of each pattern.
    private var lastOfAll = Sequence.zero
    private var subjects: [ByteString: Sequence] = [:]
    private var patterns: [ByteString: Sequence] = [:]
    /// The last run or the cancellation of the schedule on each subject.
    private var schedules: [ByteString: Sequence] = [:]
    /// The messages to examine, besides all those from ``scanStart`` on.
    private var suspects: [Sequence] = []
    private var scanStart: Sequence

    init(_ topic: FrozenTopic, _ access: FrozenAccess) {
        self.topic = topic
        self.access = access
        scanStart = topic.tail.lowerBound
    }

    /// Repeats the deletions that the messages before `end` have caused.
    func run(before end: Sequence, then next: @escaping FrozenAccess.Completion) {
        guard topic.settings.allowsRollup || topic.settings.stream.allowsSchedules else {
            return next()
        }
        access.read([min(scanStart, end)..<end], of: topic, visit: note) { [self] in
            let affected = Set([subjects, patterns, schedules].flatMap(\.keys)).sorted()
            guard !affected.isEmpty else { return purge(then: next) }
            if topic.live.sequenceCount <= FrozenAccess.fewMessages + 16 * UInt64(affected.count) {
                scanStart = .zero
            }
            access.each(of: affected[...]) { [self] subject, done in
                lookUp(subject, from: topic.sequences.lowerBound, most: Self.lookupsMax, then: done)
            } then: { [self] in
                removeObsolete { [self] in purge(then: next) }
            }
        }
    }

    private func note(_ message: Message) {
        let body = message.body
        if topic.settings.stream.allowsSchedules,
            NATSHeaders.text(of: .scheduleNext, in: body.headers) == "purge",
            body.isOriginal,
            let scheduler = NATSHeaders.bytes(of: .scheduler, in: body.headers)
        {
            schedules[ByteString(bytes: scheduler)] = message.sequence
        }
        guard let rollup = body.rollup, topic.settings.allowsRollup else { return }
        // An old copy may be from a time when the topic ignored the header.
        guard topic.mark != nil || body.isOriginal && !topic.settings.isMirror else { return }
        let end = min(message.sequence, Sequence(topic.settings.keepFrom ?? .max))
        let subject = topic.subject(of: body)
        if rollup == .all {
            lastOfAll = end
        } else if subject.withUnsafeBytes({ !Subject.isLiteral($0) && Subject.isValid($0) }) {
            patterns[ByteString(bytes: subject)] = end
        } else {
            subjects[ByteString(bytes: subject)] = end
        }
    }

    /// Finds a subject's older messages in the index, so that a large topic need not be read.
    private func lookUp(
        _ subject: ByteString,
        from start: Sequence,
        most: Int,
        then next: @escaping FrozenAccess.Completion
    ) {
        guard start < scanStart else { return next() }
        var query = MessageGetRequest.table.blank
        query.sequence = start.rawValue
        query.nextSubject = subject
        access.find(query, in: topic) { [self] found in
            guard let found, found >= start, most > 0 else {
                scanStart = start
                return next()
            }
            suspects.append(found)
            lookUp(subject, from: found.next, most: most - 1, then: next)
        }
    }

    private func removeObsolete(then next: @escaping FrozenAccess.Completion) {
        let single = [Range<Sequence>](covering: suspects.filter { $0 < scanStart })
        var obsolete: [Range<Sequence>] = []
        access.read(single + [topic.suffix(from: scanStart)], of: topic) { [self] message in
            if isObsolete(message) { obsolete.extend(with: message.sequence) }
        } then: { [self] in
            access.remove(obsolete, from: topic, then: next)
        }
    }

    private func isObsolete(_ message: Message) -> Bool {
        let subject = ByteString(bytes: topic.subject(of: message.body))
        if message.sequence < subjects[subject] ?? .zero { return true }
        if message.body.timer != nil, message.sequence < schedules[subject] ?? .zero { return true }
        access.context.shard.work.charge(steps: patterns.count)
        return subject.utf8.withUnsafeBytes(Subject.isLiteral)
            && patterns.contains {
                message.sequence < $0.value && Subject.overlaps($0.key.utf8, subject.utf8)
            }
    }

    private func purge(then next: @escaping FrozenAccess.Completion) {
        access.resize(topic, to: topic.suffix(from: lastOfAll), then: next)
    }
}
