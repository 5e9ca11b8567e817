public import WiberBase

/// The transfer of consumers to a standby, in pages that each fit into one log entry
/// (docs/design/standby.md#following-a-primary).
///
/// The pages go by name, so that a consumer and the one that replaces it are in the same page.
/// A large consumer continues in further pages, each with a range of its sequences
/// (docs/design/consumers.md#waiting-retries).
extension ConsumerState {
    /// The size at which a page is complete, in bytes.
    private static let pageBytes = 256 << 10
    /// The most bytes for the open and waiting messages of one consumer.
    private static let runBytesMax = 256 << 10

    /// Returns the records of the consumers from the name `start` on, and the first name after them.
    ///
    /// The first page also has the positions, and the last one ends with an empty name. Any
    /// other page may end with an ``OutlinePosition`` inside a consumer.
    public func page(from start: ByteString) -> (records: [UInt8], end: ByteString) {
        let first = OutlinePosition(start)
        var (chosen, end): ([(id: UInt64, records: [UInt8])], ByteString) = ([], "")
        var size = start.isEmpty ? positions.restated.count : 0
        for name in names.filter({ !($0 < first.name) }).sorted() where end.isEmpty {
            guard let consumer = self[name] else { continue }
            guard size < Self.pageBytes else {
                end = name
                break
            }
            let slice = consumer.slice(
                from: first.sequence(in: name) ?? .zero,
                bytesMax: Self.runBytesMax
            )
            if let excess = slice.excess { end = OutlinePosition.text(name, at: excess.first) }
            chosen.append((consumer.definition.id, slice.consumer.records))
            size += chosen[chosen.count - 1].records.count
        }
        let records = chosen.sorted { $0.id < $1.id }.flatMap(\.records)
        return (records + (start.isEmpty ? positions.restated : []), end)
    }

    /// Returns the records that make the consumers from `start` to `end` those of a decoded page.
    public func changes(
        to page: ConsumerState,
        from start: ByteString,
        to end: ByteString
    ) -> [UInt8] {
        let first = OutlinePosition(start)
        let last = OutlinePosition(end)
        var records: [UInt8] = []
        for name in names.filter({ first.covers($0, before: last) }).sorted() {
            guard page[name] == nil, let id = self[name]?.definition.id else { continue }
            ConsumerRecord.delete(id: id).encode(into: &records)
        }
        for consumer in page.all {
            let name = consumer.definition.configuration.name
            let low = first.sequence(in: name)
            let high = last.sequence(in: name)
            if low != nil || high != nil, let own = self[name], own.isSame(as: consumer) {
                records += own.changes(
                    to: consumer,
                    from: low ?? .zero,
                    to: high,
                    bytesMax: Self.runBytesMax
                )
            } else if low == nil {
                // A consumer that was replaced between two pages waits for the next outline.
                let new = consumer.slice(from: .zero, bytesMax: Self.runBytesMax).consumer.records
                let old = self[name]?.slice(from: .zero, bytesMax: Self.runBytesMax)
                guard old?.excess != nil || old?.consumer.records != new else { continue }
                ConsumerRecord.delete(id: consumer.definition.id).encode(into: &records)
                records += new
            }
        }
        return records
    }

    /// Estimates the memory that the consumers keep of which a page has only a slice, in bytes.
    public func bytesOutside(from first: OutlinePosition, to last: OutlinePosition) -> Int {
        Set([first, last].filter(\.isInsideConsumer).map(\.name)).reduce(0) { sum, name in
            guard let own = self[name] else { return sum }
            let inside = own.slice(
                from: first.sequence(in: name) ?? .zero,
                to: last.sequence(in: name),
                bytesMax: Self.runBytesMax
            )
            return sum + max(0, own.memoryBytes - inside.consumer.memoryBytes)
        }
    }
}

extension StoredConsumer {
    /// Makes messages done, because the dead-letter topic has their copies
    /// (docs/design/standby.md#reconciliation).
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
