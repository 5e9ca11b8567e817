import WiberBase
import WiberIndexFiles
import WiberLog
import WiberShardContext
import WiberStorage
import WiberSubject
import WiberTopic

/// Writes one index file for each request, from rows in memory or from other files.
final class IndexWriter {
    enum Outcome { case written, noSpace, abandoned }

    /// Copies rows for a number of steps, and returns the steps taken, or `nil` if they are gone.
    typealias Source = (inout RowExtraction, _ most: Int) -> Int?

    private struct Copy {
        let topic: TopicFiles
        let source: Source
        let completion: (Outcome) -> Void
        var extraction: RowExtraction
    }

    /// A file that is being written.
    private struct Output {
        let topic: TopicFiles
        let file: IndexFile
        let pass: IndexPass
        /// The messages as of the file's last entry.
        let contents: TopicContents
        let completion: (Outcome) -> Void
        var rows = SubjectRows()
        /// The first of ``rows`` that no job has taken.
        var next = (subject: 0, row: 0)
    }

    private let shard: ShardContext
    private let log: LogScheduler
    private let disk: DiskHealth
    private let groups: GroupTable
    private let store: SubjectStore
    private var copies = RingBuffer<Copy>()
    private(set) var written: (files: UInt64, bytes: UInt64) = (0, 0)

    init(_ lower: ReplicaDependencies, _ groups: GroupTable, _ store: SubjectStore) {
        shard = lower.shard
        log = lower.storage.log
        disk = lower.storage.disk
        self.groups = groups
        self.store = store
    }

    /// Whether a file may be written, which must leave disk space for the log's own deletions.
    func hasSpace(for bytes: Int) -> Bool {
        !disk.lacksSpace || disk.hasSpace(toFreeWith: 2 * UInt64(clamping: bytes))
    }

    /// Writes the rows of a range, and calls `completion` after it has returned.
    func write(
        _ range: Range<Sequence>,
        of topic: TopicFiles,
        from source: @escaping Source,
        completion: @escaping (Outcome) -> Void
    ) {
        let extraction = RowExtraction(range)
        copies.append(
            Copy(topic: topic, source: source, completion: completion, extraction: extraction)
        )
    }

    /// Replaces adjacent files, or a single one, with a file that lacks their deleted rows.
    func merge(_ inputs: [IndexFile], of topic: TopicFiles, completion: @escaping (Outcome) -> Void)
    {
        let range = inputs[0].range.lowerBound..<inputs[inputs.count - 1].range.upperBound
        let file = newFile(range, topic)
        let contents = groups.contents(topic.slot)
        let pass = IndexPass(merging: inputs, into: file) { contents.isRemoved($0) }
        for input in inputs { topic.part(at: input.path)?.isBusy = true }
        step(
            Output(topic: topic, file: file, pass: pass, contents: contents, completion: completion)
        )
    }

    /// Continues to copy rows out of memory, at the end of a turn.
    func advance() {
        guard !copies.isEmpty else { return }
        var left = store.tuning.turnSteps
        while left > 0, var copy = copies.popFirst() {
            guard copy.topic.isAttached, let steps = copy.source(&copy.extraction, left) else {
                copy.completion(.abandoned)
                continue
            }
            left -= max(1, steps)
            shard.work.charge(steps: steps)
            if copy.extraction.isDone { begin(copy) } else { copies.append(copy) }
        }
        // A dirty topic makes the next turn follow at once.
        if let topic = copies.first?.topic, topic.isAttached { groups.markDirty(topic.slot) }
    }

    private func begin(_ copy: Copy) {
        guard !copy.extraction.rows.isEmpty else {
            store.change(copy.topic) { $0.cover(copy.extraction.range, with: nil) }
            return copy.completion(.written)
        }
        let file = newFile(copy.extraction.range, copy.topic)
        step(
            Output(
                topic: copy.topic,
                file: file,
                pass: IndexPass(writing: file),
                contents: groups.contents(copy.topic.slot),
                completion: copy.completion,
                rows: copy.extraction.rows
            )
        )
    }

    private func newFile(_ range: Range<Sequence>, _ topic: TopicFiles) -> IndexFile {
        let (id, applied) = (topic.group.id, topic.group.applied)
        let file = IndexFile(
            store: log.superblock.storeID,
            group: id,
            seed: topic.seed,
            range: range,
            last: EntryID(index: applied, term: log.groups.term(id, at: applied) ?? .zero),
            number: shard.token(),
            pageSize: store.tuning.pageSize
        )
        topic.outputs.append(file)
        return file
    }

    private func step(_ output: Output) {
        var output = output
        let job: IndexJob =
            output.next.subject < output.rows.count
            ? .write(output.pass, takeBatch(&output), last: output.file.last) : .step(output.pass)
        store.jobs.run(job) { [unowned self, output] result in
            let topic = output.topic
            guard topic.isAttached, !shard.isStopping,
                output.pass.inputs.allSatisfy({ topic.part(at: $0.path) != nil })
            else { return end(output, .abandoned) }
            switch result {
            case .advanced: step(output)
            case .finished(let file, let filter): finish(output, file, filter)
            case .noSpace: end(output, .noSpace)
            case .damaged(let path):
                store.didFindDamage(in: path, of: topic)
                end(output, .abandoned)
            case .answered, .zeroed, .removed: end(output, .abandoned)
            }
        }
    }

    /// Takes the next rows, without those that were deleted during the copy.
    ///
    /// An erasure relies on this, because it skips the files that have reached its entry.
    private func takeBatch(_ output: inout Output) -> SubjectRows {
        var batch = SubjectRows()
        var left = store.tuning.batchBytes
        let rowSize = MemoryLayout<MessageIndex.Row>.stride
        while left > 0, output.next.subject < output.rows.count {
            let (position, start) = output.next
            let subject = output.rows.subject(position)
            let rest = output.rows.rows(position).dropFirst(start)
            let part = rest.prefix(1 + left / rowSize)
            let count = batch.count
            for row in part where !output.contents.isRemoved(row.sequence) {
                if batch.count > count {
                    batch.append(row)
                } else {
                    subject.withUnsafeBytes { batch.append($0, row) }
                }
            }
            left -= subject.count + part.count * rowSize
            output.next =
                part.count < rest.count ? (position, start + part.count) : (position + 1, 0)
        }
        shard.work.charge(steps: batch.rowCount)
        return batch
    }

    private func finish(_ output: Output, _ file: IndexFile, _ filter: IndexFilter?) {
        let topic = output.topic
        topic.outputs.removeAll { $0.path == file.path }
        disk.indexFileBytes += file.byteCount
        written.files += 1
        written.bytes += UInt64(file.byteCount)
        store.change(topic) { $0.cover(file.range, with: file) }
        if let part = topic.part(at: file.path) {
            part.messageCount = output.contents.liveCount(in: file.range)
            store.setFilter(filter, of: part)
        }
        // The next review counts the messages that were deleted meanwhile.
        groups.markActive(topic.slot)
        output.completion(.written)
    }

    private func end(_ output: Output, _ outcome: Outcome) {
        for input in output.pass.inputs { output.topic.part(at: input.path)?.isBusy = false }
        store.abandon(output.file, of: output.topic)
        output.completion(outcome)
    }
}
