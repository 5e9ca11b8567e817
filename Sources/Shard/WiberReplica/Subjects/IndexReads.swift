import WiberBase
import WiberIndexFiles
import WiberShardContext
import WiberSubject
import WiberTopic

/// Answers the reads of all topics from their index files.
///
/// Walks have jobs of their own, and topics take turns. A lookup therefore waits for only a few short
/// jobs, however many reads others have started.
final class IndexReads {
    /// A read that is dropped once its owner has released it.
    struct Request {
        weak var read: IndexRead?
    }

    /// The reads of one topic that no job has taken.
    struct Waiting {
        /// The reads by the raw value of their kind.
        fileprivate var queues = Kind.allCases.map { _ in RingBuffer<Request>() }
        fileprivate var atGaps: [Request] = []

        /// Whether a read waits for a file to be rebuilt.
        var needsGap: Bool { atGaps.contains { $0.read != nil } }
    }

    fileprivate enum Kind: Int, CaseIterable {
        case subject, walk

        /// There are more jobs than threads, so that a thread never waits for the end of a turn.
        var jobsMax: Int { self == .subject ? 2 * ReadScheduler.threadCount : 4 }
        /// The lookups of a job run one after the other, so small jobs overlap best.
        var readsPerJob: Int { self == .subject ? 16 : 1 }
    }

    /// The number of requested rows from which a job takes no further read.
    private static let rowsPerJob = 32 << 10

    private let shard: ShardContext
    private let groups: GroupTable
    private let jobs: IndexJobs
    private var lanes = Kind.allCases.map { _ in (topics: TopicQueue(), running: 0) }
    /// Gets the path of a file that a read has found damaged.
    var onDamage: (String, TopicFiles) -> Void = { _, _ in }
    /// The number of reads that have been answered.
    private(set) var answerCount: UInt64 = 0

    init(_ shard: ShardContext, _ groups: GroupTable, _ jobs: IndexJobs) {
        self.shard = shard
        self.groups = groups
        self.jobs = jobs
    }

    func add(_ read: IndexRead, to topic: TopicFiles) {
        let kind: Kind = if case .walk = read.query.target { .walk } else { .subject }
        topic.reads.queues[kind.rawValue].append(Request(read: read))
        lanes[kind.rawValue].topics.add(topic)
        shard.markPendingWork()
    }

    /// Queues the reads again that have waited for a gap.
    func retry(_ topic: TopicFiles) {
        let reads = topic.reads.atGaps.compactMap(\.read)
        topic.reads.atGaps = []
        for read in reads { add(read, to: topic) }
    }

    /// Starts jobs for the waiting reads, at the end of a turn.
    func startJobs() {
        startJobs(.subject)
        startJobs(.walk)
    }

    private func startJobs(_ kind: Kind) {
        let lane = kind.rawValue
        while lanes[lane].running < kind.jobsMax, let topic = lanes[lane].topics.next() {
            let reads = take(kind, from: topic)
            if !topic.reads.queues[lane].isEmpty { lanes[lane].topics.add(topic) }
            guard !reads.isEmpty else { continue }
            // The reads of a discarded index get an empty job, so that they too end between turns.
            let lookups = topic.isAttached ? reads.map { lookup($0.query, in: topic) } : []
            let requests = reads.map { Request(read: $0) }
            lanes[lane].running += 1
            jobs.lookUp(lookups, in: topic.group) { [unowned self] result in
                lanes[lane].running -= 1
                finish(requests, of: topic, result)
            }
        }
    }

    private func take(_ kind: Kind, from topic: TopicFiles) -> [IndexRead] {
        var reads: [IndexRead] = []
        var rows = 0
        while reads.count < kind.readsPerJob, rows < Self.rowsPerJob,
            let request = topic.reads.queues[kind.rawValue].popFirst()
        {
            guard let read = request.read else { continue }
            var waits = topic.set.hasGap(in: read.query.range) && topic.isAttached
            if Mutant.indexGapIsEmpty.isOn { waits = false }
            if waits {
                topic.reads.atGaps.append(request)
            } else {
                reads.append(read)
                rows += min(read.query.rowsMax, Self.rowsPerJob)
            }
        }
        return reads
    }

    private func lookup(_ query: IndexQuery, in topic: TopicFiles) -> IndexLookup {
        shard.work.charge(steps: topic.parts.count)
        switch query.target {
        case .walk: return IndexLookup(query, files: topic.parts.map { ($0.file, false) })
        case .oldest(let subject), .newest(let subject):
            topic.wasProbed = true
            let probe = subject.withUnsafeBytes { IndexFilter.Probe($0, seed: topic.seed) }
            let parts = topic.parts.filter { $0.filter?.mayContain(probe) != false }
            return IndexLookup(query, files: parts.map { ($0.file, $0.filter != nil) })
        }
    }

    private func finish(_ requests: [Request], of topic: TopicFiles, _ result: IndexJob.Result) {
        for (position, request) in requests.enumerated() {
            guard topic.isAttached, case .answered(let answers) = result else {
                request.read?.end(with: nil)
                continue
            }
            switch answers[position] {
            case .success(let answer):
                answerCount += 1
                if let read = request.read, read.isWorthCaching {
                    topic.group.topic.cache(answer, of: read.query)
                }
                request.read?.end(with: answer)
            case .failure(let damage):
                onDamage(damage.path, topic)
                if let read = request.read { add(read, to: topic) }
            }
        }
        if groups[topic.slot] === topic.group { groups.markDirty(topic.slot) }
    }
}
