import WiberBase

/// A consumer with only the messages in a range of sequences, for another cluster.
///
/// A slice states everything about its range. Slices from different times therefore combine without
/// losing a message that has changed its state between them.
struct ConsumerSlice {
    /// The consumer, whose cursor is at most the end of the range.
    var consumer: StoredConsumer
    /// The first run for which there was no space, where the range therefore ends.
    var excess: ProgressRun?
}

extension StoredConsumer {
    /// The records of a checkpoint.
    var records: [UInt8] {
        var writer = RecordWriter()
        writer.restate(definition, progress)
        return writer.pieces.flatMap { $0 }
    }

    /// Returns whether ``portableRecords(runBytesMax:)`` would lack a waiting retry.
    public func losesRetries(runBytesMax: Int) -> Bool {
        guard !progress.retryTable.isEmpty else { return false }
        return slice(from: .zero, bytesMax: runBytesMax).consumer.progress.retryingCount
            < progress.retryingCount
    }

    func isSame(as other: StoredConsumer) -> Bool {
        definition.id == other.definition.id && definition.created == other.definition.created
    }

    /// Returns the messages in `start..<end`, as far as they and their errors fit into `bytesMax`.
    func slice(from start: Sequence, to end: Sequence? = nil, bytesMax: Int) -> ConsumerSlice {
        var part = self
        part.dropLocalState()
        part.progress.retryTable = RetryTable()
        part.progress.errors = ErrorTexts()
        if start > .zero {
            part.progress.apply(
                ProgressRun(.done, first: .zero, end: start),
                inEventTimeOrder: false
            )
        }
        for retry in progress.retries(from: start, limit: bytesMax / 32 + 1) {
            part.progress.retryTable.insert(retry)
            part.progress.retryTable.firstDeliveries[retry.sequence] =
                progress.retryTable.firstDeliveries[retry.sequence]
            part.progress.retryTable.attemptLimits[retry.sequence] =
                progress.retryTable.attemptLimits[retry.sequence]
        }
        if let end { part.progress.rewind(to: end) }
        var size = 0
        for run in part.progress.sortedRuns {
            let text =
                part.progress.errors.entry(run.error) == nil
                ? progress.errors.entry(run.error) : nil
            size += run.kind.hasMask ? 19 : run.encodedBytes + (text?.memoryBytes ?? 0)
            guard size <= bytesMax else {
                part.progress.rewind(to: run.first)
                return ConsumerSlice(consumer: part, excess: run)
            }
            if let text { part.progress.errors.set(run.error, to: text) }
        }
        return ConsumerSlice(consumer: part)
    }

    /// Returns the records that give this consumer the state of a slice, whose `end` is `nil` if it is the last.
    func changes(
        to given: StoredConsumer,
        from start: Sequence,
        to end: Sequence?,
        bytesMax: Int
    ) -> [UInt8] {
        // The cursor must not pass messages that no slice has described.
        guard start <= progress.cursor, start <= given.progress.cursor, start <= end ?? start else {
            return []
        }
        var new = given.slice(from: start, to: end, bytesMax: bytesMax).consumer
        var old = slice(from: start, to: end, bytesMax: 2 * bytesMax)
        var runs = new.progress.sortedRuns
        if old.excess == nil, case let few = runs.changes(from: old.consumer.progress.sortedRuns),
            few.count <= runs.count
        {
            runs = few
        } else if start < old.consumer.progress.cursor {
            runs.insert(
                ProgressRun(.done, first: start, end: min(end ?? progress.cursor, progress.cursor)),
                at: 0
            )
        }
        if end != nil, new.progress.cursor <= progress.cursor {
            new.progress.marks = progress.marks
        }
        var writer = RecordWriter()
        writeErrors(changingTo: new.progress.errors, to: &writer)
        let marks = new.progress.marks
        if !runs.isEmpty { writer.append(id: definition.id, marks, runs) { _ in marks } }
        var records = writer.pieces.flatMap { $0 }
        old.consumer = self
        old.consumer.dropLocalState()
        old.consumer.progress.takeMessages(of: ConsumerProgress(start: Sequence(1)))
        new.progress.takeMessages(of: old.consumer.progress)
        guard case let rest = new.records, rest != old.consumer.records else { return records }
        ConsumerRecord.clear(id: definition.id).encode(into: &records)
        return records + rest
    }

    private func writeErrors(changingTo new: ErrorTexts, to writer: inout RecordWriter) {
        // No slice says which texts the primary has dropped.
        if progress.errors.memoryBytes > ErrorTexts.bytesMax / 2 * 3 {
            for error in progress.unusedErrors.prefix(4_096) where new.entry(error) == nil {
                writer.append(.errorText(id: definition.id, error, nil))
            }
        }
        for error in new.ids where progress.errors.entry(error) != new.entry(error) {
            writer.append(.errorText(id: definition.id, error, new.entry(error)))
        }
    }
}

extension ConsumerProgress {
    /// The runs of all messages that are not done, including the waiting retries.
    var sortedRuns: [ProgressRun] {
        let retrying = retries(from: .zero, limit: .max).map { ProgressRun($0, in: retryTable) }
        return (allRuns + retrying).sorted { $0.first < $1.first }
    }

    /// Resets everything that each slice states in full.
    mutating func keepOnlyMessages() {
        var fresh = ConsumerProgress(start: Sequence(1))
        fresh.marks = marks
        fresh.takeMessages(of: self)
        self = fresh
    }

    /// Replaces everything that slices divide among them.
    fileprivate mutating func takeMessages(of other: ConsumerProgress) {
        open = other.open
        waiting = other.waiting
        exhausted = other.exhausted
        retryTable = other.retryTable
        errors = other.errors
    }
}

extension [ProgressRun] {
    /// Returns the runs that undo the `old` ones that are gone, followed by the new ones.
    fileprivate func changes(from old: Self) -> Self {
        let undone = old.subtracting(self).map { run in
            var undoing = ProgressRun(
                run.kind.hasMask ? .removed : .done,
                first: run.first,
                end: run.end
            )
            undoing.mask = run.mask
            return undoing
        }
        return undone + subtracting(old)
    }

    /// Returns the runs that are not among the `others`, where both are sorted.
    private func subtracting(_ others: Self) -> Self {
        var rest = others[...]
        return filter { run in
            rest = rest.drop { $0.first < run.first }
            return rest.first != run
        }
    }
}
