import WiberBase
import WiberConsumer
import WiberJetStream
import WiberShardContext
import WiberTopic

/// Lists a page of the jobs in one state, in the topic that this node leads.
final class PartListing {
    /// The most messages that a page looks at, of which some may be schedules or may have changed.
    private static let candidatesMax = 512
    /// The length of all texts at which a page ends, which JSON can make six times as long.
    private static let textBytesMax = 128 << 10
    /// The time for reads after which a page ends.
    private static let readTimeMax = Instant.Span.seconds(1)

    private let task: QueueTask
    private let topic: PartReader
    private let query: JobQuery
    private let phases: [JobProgress.Phase]
    private let completion: (PartReply) -> Void
    private var reply = PartReply()
    private var textBytes = 0

    init(_ query: JobQuery, _ task: QueueTask, completion: @escaping (PartReply) -> Void) {
        self.task = task
        self.query = query
        self.completion = completion
        topic = PartReader(task: task)
        let all: [JobProgress.Phase] = [.waiting, .running, .canceling, .retrying]
        phases = all.filter { JobState($0).map(query.selects) == true }
    }

    func start() {
        let start = min(Sequence(query.from), topic.end)
        guard task.part != .jobs || task.progress != nil || query.state == .waiting else {
            return completion(reply)
        }
        guard task.key.isEmpty else { return searchKey(from: start) }
        let most = Self.candidatesMax
        guard let progress = task.progress else {
            return read(topic.sequences(from: start, limit: most))
        }
        task.shard.work.charge(steps: most)
        var found = progress.jobs(in: phases, from: start, limit: most)
        if query.state == .waiting {
            found += topic.sequences(from: max(start, progress.cursor), limit: most - found.count)
        }
        read(found)
    }

    /// Finds the key's oldest jobs in the subject index, which has them by subject.
    private func searchKey(from start: Sequence) {
        var found: [Sequence] = []
        var end = topic.end
        topic.scan(topic.patterns, in: start..<end) { [self] messages in
            let progress = task.progress
            messages.forEachSequence { sequence in
                guard sequence < end else { return }
                if let phase = progress?.job(sequence).phase, !phases.contains(phase) { return }
                found.append(sequence)
                guard found.count == 2 * Self.candidatesMax else { return }
                found.sort()
                end = found[Self.candidatesMax]
                found.removeLast(Self.candidatesMax)
            }
            return true
        } then: { [self] in
            read(Array(found.sorted().prefix(Self.candidatesMax)))
        }
    }

    private func read(_ candidates: [Sequence]) {
        if candidates.count == Self.candidatesMax {
            reply.next = candidates.last?.next.rawValue ?? 0
        }
        read(candidates[...], until: task.shard.now + Self.readTimeMax)
    }

    private func read(_ candidates: ArraySlice<Sequence>, until deadline: Instant) {
        guard let sequence = candidates.first else { return completion(reply) }
        guard reply.jobs.count < query.limit, textBytes < Self.textBytesMax,
            task.shard.now < deadline
        else {
            reply.next = sequence.rawValue
            return completion(reply)
        }
        topic.read(sequence) { [self] job in
            if let entry = job.flatMap(topic.describe), query.selects(entry.status.state) {
                let status = entry.status
                for text in [status.id, status.key, status.subject, status.lastError] {
                    textBytes += text.utf8.count
                }
                reply.jobs.append(entry)
            }
            read(candidates.dropFirst(), until: deadline)
        }
    }
}

extension JobQuery {
    fileprivate func selects(_ other: JobState) -> Bool {
        other == state || state == .running && other == .canceling
    }
}
