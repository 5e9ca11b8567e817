import WiberBase
import WiberLog
import WiberShardContext
import WiberStorage
import WiberSubject
import WiberTopic

/// Reads the first rows of a range that lacks its index file, from the log or the archive.
final class GapReader {
    private let groups: GroupTable
    private let diskReads: DiskReads
    private let topic: TopicFiles
    private let jobs: JobReader?
    private let end: Sequence
    private let bytesMax: Int
    private let completion: (MessageIndex?) -> Void
    private var index: MessageIndex
    /// The first index of the last segment whose summary could not be read.
    private var unsummarized: LogIndex?

    /// Creates a reader whose `completion` gets up to `bytesMax` of rows, or `nil` if a read fails.
    init(
        _ gap: Range<Sequence>,
        of topic: TopicFiles,
        bytesMax: Int,
        _ groups: GroupTable,
        _ diskReads: DiskReads,
        completion: @escaping (MessageIndex?) -> Void
    ) {
        self.groups = groups
        self.diskReads = diskReads
        self.topic = topic
        self.bytesMax = bytesMax
        self.completion = completion
        jobs = JobReader(topic.group.configuration)
        end = gap.upperBound
        index = MessageIndex(from: gap.lowerBound, seed: topic.seed)
    }

    private var isDone: Bool { index.next >= end || index.byteCount >= bytesMax }

    func read() {
        while topic.isAttached {
            skip(to: groups.withTopic(topic.slot) { $0.firstKept(from: index.next) })
            guard !isDone else { return completion(index) }
            let next = index.next
            switch groups.locate(of: next, topic.slot, byteBudget: min(bytesMax, 1 << 20)) {
            case .chunk(let chunk):
                add(chunk)
                if index.next == next { return completion(nil) }
                if groups.work.isExhausted { return completion(index) }
            case .plan(let plan): return read(plan)
            case .gap(let first): skip(to: max(first, next.next))
            case .end: return completion(nil)
            }
        }
        completion(nil)
    }

    private func read(_ plan: ReadPlan) {
        let segment = plan.closedSegmentStart
        // A summary lacks the IDs of jobs.
        let readsSummary = segment != nil && segment != unsummarized && jobs == nil
        diskReads.read(readsSummary ? plan.forSummary : plan, .trimmable) { [self] chunks in
            guard let chunks, topic.isAttached else { return completion(nil) }
            let next = index.next
            if readsSummary {
                if let page = chunks.first { add(page: page) }
                if index.next == next { unsummarized = segment }
            } else {
                for chunk in chunks where !isDone { add(chunk) }
                if index.next == next { return completion(nil) }
            }
            read()
        }
    }

    private func add(page: Chunk) {
        groups.work.charge(bytes: 16 * page.bytes.count)
        let contents = groups.contents(topic.slot)
        let end = try? SummaryPage.forEachMessage(in: page) {
            if !contents.isRemoved($0.sequence) { add($0) }
        }
        if let end { skip(to: end) }
    }

    private func add(_ chunk: Chunk) {
        groups.work.charge(bytes: chunk.bytes.count)
        groups.work.charge(steps: 2 * Int(chunk.header.count))
        skip(to: chunk.header.baseSequence)
        guard chunk.header.kind == .messages else { return }
        groups.contents(topic.slot).forEachRetained(in: chunk, from: index.next) {
            add($0)
            return !isDone
        }
        skip(to: chunk.header.nextSequence)
    }

    private func add(_ message: Message) {
        skip(to: message.sequence)
        guard !isDone, message.sequence == index.next else { return }
        let length = UInt32(clamping: message.length)
        let row = MessageIndex.Row(sequence: message.sequence, length: length)
        topic.group.ownSubject.withUnsafeBytes {
            _ = index.append(message.body.subject ?? $0, row, isNew: false)
        }
        jobs?.forEachAlias(of: message.body) { index.addAlias($0, row, isNew: false) }
    }

    private func skip(to sequence: Sequence) { if !isDone { index.skip(to: min(sequence, end)) } }
}
