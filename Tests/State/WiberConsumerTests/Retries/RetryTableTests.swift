import Testing
import WiberBase

@testable import WiberConsumer

@Suite("Large tables of waiting retries")
struct RetryTableTests {
    private func retry(_ sequence: UInt64) -> WaitingRetry {
        var run = ProgressRun(.retrying, first: Sequence(sequence), end: Sequence(sequence + 1))
        run.deliveries = 1
        run.dueAt = Timestamp(sequence % 10)
        run.keyHash = Int(sequence % 100) + 1
        run.error = ErrorID(text: "down")
        return WaitingRetry(run)
    }

    /// Returns a consumer with a waiting retry at each even sequence, and a waiting message before it.
    private func consumer(retries count: UInt64) -> StoredConsumer {
        var settings = ConsumerConfiguration()
        settings.name = "C"
        var consumer = StoredConsumer(
            ConsumerDefinition(id: 1, configuration: settings, created: .zero, start: Sequence(1))
        )
        for number in 1...count {
            consumer.progress.waiting.insert(Sequence(2 * number - 1))
            consumer.progress.retryTable.insert(retry(2 * number))
        }
        consumer.progress.errors.set(ErrorID(text: "down"), to: .init(text: "down", since: .zero))
        consumer.progress.marks.cursor = Sequence(2 * count + 1)
        return consumer
    }

    /// Copies a consumer page by page, and returns the number of bytes that the standby logs.
    private func copy(_ consumer: StoredConsumer, to standby: inout ConsumerState) throws -> Int {
        var primary = ConsumerState()
        primary.insert(consumer)
        var start: ByteString = ""
        var logged = 0
        repeat {
            let (records, end) = primary.page(from: start)
            #expect(records.count < 300 << 10)
            _ = try records.withUnsafeBytes {
                try CheckpointPiece($0, nextSequence: consumer.progress.cursor)
            }
            var page = ConsumerState()
            try page.apply(records)
            let changes = standby.changes(to: page, from: start, to: end)
            try standby.apply(changes)
            logged += changes.count
            start = end
        } while !start.isEmpty
        let isEqual = standby["C"]?.records == consumer.records
        #expect(isEqual)
        return logged
    }

    @Test func `the hash has the value of the SipHash paper`() {
        #expect(StableHash.of(UInt8(0)..<15) == 0xa129_ca61_49be_45e5)
    }

    @Test func `a table agrees with a set, and takes under 45 bytes for each entry`() {
        var random = RandomSource(seed: 1)
        var table = RetryTable()
        var model: Set<UInt64> = []
        for step in 0..<20_000 {
            let sequence = 1 + random.below(30_000)
            table.insert(retry(sequence))
            model.insert(sequence)
            guard step % 200 == 0 else { continue }
            let end = sequence + random.below(1_000)
            table.remove(from: Sequence(sequence), to: Sequence(end))
            model.subtract(sequence..<end)
        }
        #expect(table.count == model.count)
        #expect(table.count(ofKey: 1) == model.count { $0 % 100 == 0 })
        #expect(table.memoryBytes < 45 * table.count)
        var due: [UInt64] = []
        var next: Sequence? = .zero
        while let start = next {
            next = table.list(dueBy: Timestamp(4), from: start, most: 500) { entry in
                due.append(entry.sequence.rawValue)
                return true
            }
        }
        #expect(due == model.filter { $0 % 10 <= 4 }.sorted())
        #expect(table.earliest == Timestamp(5))
    }

    @Test func `a standby gets a large consumer in slices, and logs only the differences`() throws {
        var large = consumer(retries: 14_000)
        var standby = ConsumerState()
        #expect(try copy(large, to: &standby) > 500_000)
        #expect(try copy(large, to: &standby) == 0)
        large.progress.apply(
            ProgressRun(.done, first: Sequence(15_001), end: Sequence(15_010)),
            inEventTimeOrder: false
        )
        large.progress.deadLetterCounts.copied = 9
        #expect(try copy(large, to: &standby) < 2_000)
        #expect(try copy(consumer(retries: 1), to: &standby) < 2_000)
    }

    @Test func `other servers get waiting retries as pending messages`() {
        let small = consumer(retries: 3)
        let portable = small.portableProgress(from: Sequence(6), pendingMax: .max, exhaustedMax: 0)
        #expect(portable.pending.map(\.sequence) == [Sequence(6)])
        #expect(small.losesRetries(runBytesMax: 200))
    }

    @Test func `sharing a retry table keeps its counts, and a new leader clears its marks`() {
        let large = consumer(retries: UInt64(SharedRetries.countMin))
        var state = ConsumerState()
        state.insert(large)
        var tracker = ProgressTracker(large.progress)
        _ = tracker.withRetryTable {
            $0.list(dueBy: Timestamp(9), from: .zero, most: 1) { _ in true }
        }
        tracker.raise(to: .soon)
        var writer = RecordWriter()
        tracker.writeChanges(id: 1, to: &writer)
        state.adopt(writer.sharedRetries)
        let applied = state.all[0].progress
        #expect(applied.retryTable.listedCount == RetryTable.pageLength)
        #expect(applied.retryTable.count(ofKey: 1) == large.progress.retryTable.count(ofKey: 1))
        #expect(ProgressTracker(applied).progress.retryTable.listedCount == 0)
    }

    @Test func `a checkpoint in steps has all retries`() throws {
        var state = ConsumerState()
        state.insert(consumer(retries: 7_000))
        var restored = ConsumerState()
        for piece in state.checkpointWithoutRetries { try restored.apply(piece) }
        var retries = DeferredRetries(of: state)
        var counts: [Int] = []
        while let piece = retries.nextPiece(of: state) {
            try restored.apply(piece)
            counts.append(restored.all[0].progress.retryingCount)
        }
        #expect(counts == [6_553, 7_000])
        let isEqual = restored.checkpoint == state.checkpoint
        #expect(isEqual)
    }
}
