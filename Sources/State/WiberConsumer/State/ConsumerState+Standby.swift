public import WiberBase

/// The transfer of consumers to a standby, in pages that each fit into one log entry (decision 94).
///
/// The pages go by name, so that a consumer and the one that replaces it are in the same page.
extension ConsumerState {
    /// The size at which a page is complete, in bytes.
    private static let pageBytes = 256 << 10
    /// The most bytes for the open and waiting messages of one consumer.
    private static let runBytesMax = 256 << 10

    /// Returns the records of the consumers from the name `start` on, and the first name after them.
    ///
    /// The first page also has the positions, and the last one ends with an empty name. A page
    /// `losesTurns` if it has no space for all that a consumer has finished behind its waiting messages.
    public func page(
        from start: ByteString
    ) -> (records: [UInt8], end: ByteString, losesTurns: Bool) {
        var losesTurns = false
        var (chosen, end): ([(id: UInt64, records: [UInt8])], ByteString) = ([], "")
        var size = start.isEmpty ? positions.restated.count : 0
        for name in names.filter({ !($0 < start) }).sorted() {
            guard let consumer = self[name] else { continue }
            guard size < Self.pageBytes else {
                end = name
                break
            }
            let encoded = consumer.portableRecords(runBytesMax: Self.runBytesMax)
            losesTurns = losesTurns || encoded.losesTurns
            chosen.append((consumer.definition.id, encoded.records))
            size += chosen[chosen.count - 1].records.count
        }
        let records = chosen.sorted { $0.id < $1.id }.flatMap(\.records)
        return (records + (start.isEmpty ? positions.restated : []), end, losesTurns)
    }

    /// Returns the records that make the consumers from `start` to `end` those of a decoded page.
    public func changes(
        to page: ConsumerState,
        from start: ByteString,
        to end: ByteString
    ) -> [UInt8] {
        var records: [UInt8] = []
        for name in names.filter({ !($0 < start) && (end.isEmpty || $0 < end) }).sorted() {
            guard page[name] == nil, let id = self[name]?.definition.id else { continue }
            ConsumerRecord.delete(id: id).encode(into: &records)
        }
        for consumer in page.all {
            let new = Self.records(of: consumer)
            guard self[consumer.definition.configuration.name].map(Self.records) != new else {
                continue
            }
            ConsumerRecord.delete(id: consumer.definition.id).encode(into: &records)
            records += new
        }
        return records
    }

    private static func records(of stored: StoredConsumer) -> [UInt8] {
        stored.portableRecords(runBytesMax: runBytesMax).records
    }
}

extension StoredConsumer {
    /// Makes messages done, because the dead-letter topic has their copies (decision 112).
    ///
    /// The cursor moves past the last of them. `passed` must have all matching messages from the
    /// cursor up to there, which then wait for their delivery.
    public mutating func finish(deadLetters: [Sequence], passing passed: [Range<Sequence>]) {
        let isOrdered = definition.configuration.reorderWindow > 0
        for range in passed {
            let run = ProgressRun(.open, first: range.lowerBound, end: range.upperBound)
            progress.apply(run, inEventTimeOrder: isOrdered)
        }
        for sequence in deadLetters {
            progress.apply(
                ProgressRun(.done, first: sequence, end: sequence.next),
                inEventTimeOrder: isOrdered
            )
            progress.marks.cursor = max(progress.marks.cursor, sequence.next)
            progress.marks.delivered.stream = max(progress.marks.delivered.stream, sequence)
            progress.deadLetterCounts.copied &+= 1
        }
        var tracker = ProgressTracker(progress)
        tracker.raiseFloor()
        progress = tracker.progress
    }
}
