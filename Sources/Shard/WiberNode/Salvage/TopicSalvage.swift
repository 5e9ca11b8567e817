public import WiberBackup
public import WiberBase
import WiberConsumer
import WiberLog
import WiberTopic

/// The readable messages and consumers of a topic in a stopped node's data directory.
///
/// The uncommitted tail counts as committed, because other replicas may have committed it.
public struct TopicSalvage {
    /// The topic's configuration.
    public let configuration: TopicConfiguration
    /// The sequence after the last one that is known to have been used.
    public let nextSequence: Sequence
    /// Whether messages from ``nextSequence`` on were lost to damage, or may have been.
    public let isEndLost: Bool
    /// The readable messages and their size.
    public private(set) var totals = BackupTotals()
    /// The sequences that were lost to damage, in order.
    public private(set) var gaps: [ClosedRange<Sequence>] = []
    /// The sequences whose messages had left this disk, and are only in the archive.
    public let archived: Range<Sequence>
    /// Whether damage has moved the consumers back to their ack floors, or may have lost some.
    public let areConsumersDamaged: Bool
    let consumers: ConsumerState
    private let log: GroupSalvage
    private let contents: TopicContents
    /// The start of the deduplication window of a job queue; `nil` for any other topic.
    private let windowStart: Timestamp?

    /// The number of consumers.
    public var consumerCount: Int { consumers.count }

    /// Reads the log twice: later entries decide which of the earlier messages still exist.
    ///
    /// - Returns: `nil` if the log has no readable entry.
    init?(_ log: GroupSalvage, _ configuration: TopicConfiguration) throws {
        var state = TopicState.offline(configuration)
        var replay = ConsumerSalvage()
        var logStart: Sequence?
        let end = try log.forEachChunk { chunk in
            state.recovered(chunk)
            replay.add(chunk)
            logStart = logStart ?? chunk.header.baseSequence
        }
        guard let logStart else { return nil }
        self.log = log
        self.configuration = configuration
        contents = state.contents
        let last = state.lastTime.rawValue
        let isQueue = DedupRule(configuration).jobs != nil
        windowStart = isQueue ? Timestamp(last - min(last, configuration.dedupWindow)) : nil
        archived = state.firstSequence..<max(state.firstSequence, min(logStart, state.archive.end))
        nextSequence = max(
            state.appliedNextSequence,
            end.nextSequence,
            Sequence(state.configuration.stream.firstSequence)
        )
        isEndLost = end.isLost
        if let start = replay.cleanStart {
            replay = ConsumerSalvage()
            _ = try log.forEachChunk { if $0.header.index >= start { replay.add($0) } }
        }
        consumers = replay.consumers(nextSequence: nextSequence)
        areConsumersDamaged = replay.isDamaged
        (totals, gaps) = try survey()
    }

    /// Visits the blocks of the topic's backup.
    ///
    /// - Throws: `LogError` if a file cannot be opened, and the errors of `visit`.
    public func forEachBlock(
        backup: UniqueID,
        takenAt: Timestamp,
        _ visit: ([UInt8]) throws -> Void
    ) throws {
        var writer = BlockWriter()
        var messages = MessageBlockBuilder()
        var last = Sequence.zero
        let topic = TopicBlock(
            backup: backup,
            takenAt: takenAt,
            firstSequence: contents.firstSequence,
            nextSequence: nextSequence,
            totals: totals,
            configuration: configuration
        )
        try visit(writer.block(.topic, topic.payload))
        try forEachMessage { message in
            while messages.isFull || !messages.append(message) {
                try visit(writer.block(.messages, messages.finish()))
            }
            last = message.sequence
        }
        if messages.count > 0 { try visit(writer.block(.messages, messages.finish())) }
        for records in consumers.portableCheckpoint {
            let block = ConsumerBlock(last: last, nextSequence: nextSequence, records: records)
            try visit(writer.block(.consumers, block.payload))
        }
        let end = EndBlock(
            last: last,
            nextSequence: nextSequence,
            totals: totals,
            consumers: UInt32(consumerCount)
        )
        try visit(writer.block(.end, end.payload))
    }

    /// Visits the retained messages and the remnants of jobs, with rising sequences and times.
    func forEachMessage(_ visit: (Message) throws -> Void) throws {
        var lastTime = Timestamp.zero
        func emit(_ message: Message) throws {
            guard message.time > lastTime else { return }
            lastTime = message.time
            try visit(message)
        }
        func take(_ row: StoredRow) throws {
            if contents.has(row.sequence), let message = row.message { return try emit(message) }
            try remnant(of: row)?.lend(to: emit)
        }

        var order = RelocatedOrder(contents)
        guard contents.relocations.end > .zero else { return try scan(take) }
        // The remnants that lie between the relocated messages, newest first.
        var remnants: [Remnant] = []
        try scan { row in
            if row.body != nil { order.noteReadable(row.sequence) }
            if row.sequence < order.end, let found = remnant(of: row) { remnants.append(found) }
        }
        remnants.sort { $0.sequence > $1.sequence }
        func emitRemnants(before end: Sequence) throws {
            while remnants.last?.sequence ?? end < end { try remnants.removeLast().lend(to: emit) }
        }
        while let next = order.next {
            try scan(from: next) { row in
                guard row.body != nil, order.take(row.sequence) else { return }
                try emitRemnants(before: row.sequence)
                try take(row)
            }
            if order.next == next { _ = order.take(next) }  // It has become unreadable.
        }
        try emitRemnants(before: order.end)
        try scan(from: order.end, take)
    }

    private func remnant(of row: StoredRow) -> Remnant? {
        guard let windowStart, row.time >= windowStart, let digest = row.digest,
            contents.isRemoved(row.sequence)
        else { return nil }
        return Remnant(sequence: row.sequence, time: row.time, lamport: row.lamport, digest: digest)
    }

    /// Visits the rows from `first` on in the order of the log, with all relocated copies.
    private func scan(from first: Sequence = .zero, _ visit: (StoredRow) throws -> Void) throws {
        _ = try log.forEachChunk { entry in
            let start = max(first, Relocation(entry)?.range.lowerBound ?? .zero)
            try entry.forEachStoredRow(from: start) { row in
                try visit(row)
                return true
            }
        }
    }

    /// Counts the messages; a sequence that is not deleted, archived or readable is in a gap.
    private func survey() throws -> (BackupTotals, [ClosedRange<Sequence>]) {
        var totals = BackupTotals()
        var gaps: [ClosedRange<Sequence>] = []
        var expected = contents.firstKept(from: archived.upperBound)
        try forEachMessage { message in
            guard contents.has(message.sequence) else { return }
            if expected < message.sequence { gaps.append(expected...message.sequence.previous) }
            expected = contents.firstKept(from: max(message.sequence.next, archived.upperBound))
            totals.messages += 1
            totals.bytes += UInt64(message.length)
        }
        if expected < nextSequence { gaps.append(expected...nextSequence.previous) }
        return (totals, gaps)
    }
}

/// The ID or the outcome of a job that is no longer stored.
private struct Remnant {
    let sequence: Sequence
    let time: Timestamp
    let lamport: UInt64
    let digest: Digest128

    func lend(to visit: (Message) throws -> Void) throws {
        var failure: (any Error)?
        digest.withRemnant { body in
            let message = Message(
                sequence: sequence,
                time: time,
                lamport: lamport,
                length: body.encodedLength,
                body: body
            )
            do { try visit(message) } catch { failure = error }
        }
        if let failure { throw failure }
    }
}

extension TopicState {
    /// An empty topic that accepts imported messages, and spends no memory on their IDs.
    static func offline(_ configuration: TopicConfiguration) -> TopicState {
        var configuration = configuration
        configuration.dedupWindow = 0
        configuration.phase = .restoring(receiver: nil)
        return TopicState(configuration: configuration)
    }
}
