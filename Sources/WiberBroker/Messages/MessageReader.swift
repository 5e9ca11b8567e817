package import WiberBase
import WiberLog
import WiberReplica
package import WiberShard
import WiberStorage
import WiberTopic
import WiberWire

/// Somebody who waits for one message.
struct MessageRead {
    /// The number of the command.
    let command: UInt64
    let group: GroupID
    let query: MessageQuery
    let deadline: Instant
    /// What must be applied before it is answered; `nil` until the leader has said so.
    var index: LogIndex?
    /// The message that is being read from disk; the last there can be if it is asked for by time.
    var reading: Sequence?
    /// By time: the first message that has not been looked at.
    var next: Sequence?
}

/// Where a message is that somebody asks for.
enum FoundMessage {
    case at(Sequence)
    /// It is not there, or nobody can tell.
    case nothing(AdminOutcome)
    /// The topic's subjects are not known yet.
    case notYet
}

/// Looks up single messages.
///
/// Which message it is that somebody asks for, by what is applied here.
///
/// Single messages by sequence or by subject, confirmed by the leader and served from this node's own
/// log (docs/invariants.md, "Linearizable reads").
///
/// Each is answered exactly once: by what is found, or by the sweep after ``messageWait``.
///
/// The first message from a time on: chunks know when they begin, and the message is looked for in them.
package final class MessageReader {
    private let shard: ShardContext
    private let log: LogScheduler
    private let diskReads: DiskReads
    private let groups: GroupTable
    private let readIndex: ReadIndex
    private let archive: ArchiveReader

    /// Messages that somebody waits for.
    private var messageReads: [UInt64: MessageRead] = [:]
    private var counters = Counters()

    private struct Counters {
        var messageReads: UInt64 = 0
    }

    init(_ lower: BrokerDependencies, _ archive: ArchiveReader) {
        shard = lower.shard
        log = lower.storage.log
        diskReads = lower.storage.diskReads
        groups = lower.replicas.groups
        readIndex = lower.replicas.readIndex
        self.archive = archive
    }

    private func finishArchivedMessage(_ id: UInt64, _ messages: [ImportedMessage]) {
        guard let read = messageReads[id], case .at(let sequence) = read.query,
            let slot = groups.slotOfGroup[read.group]
        else { return }
        let own = groups[slot].configuration.ownSubject ?? groups[slot].configuration.name
        guard let message = messages.first(where: { $0.sequence == sequence }) else {
            let name = groups[slot].configuration.name
            let text =
                "Message \(sequence) of topic \(name) has expired or was removed, and it is"
                + " not in the archive."
            return endMessageRead(id, .missing(text))
        }
        var json = JSONWriter()
        message.withMessage { json.object($0, subject: own) }
        endMessageRead(id, .message(json.bytes))
    }

    /// The topic's place, if all is applied here that was committed when the message was asked for.
    private func slot(for read: MessageRead) -> Int? {
        guard let slot = groups.slotOfGroup[read.group], let index = read.index,
            groups[slot].raft != nil, groups[slot].applied >= index
        else { return nil }
        return slot
    }

    /// Not for a question by time, which only the messages answer.
    private func find(_ query: MessageQuery, _ slot: Int) -> FoundMessage {
        let found: Sequence?
        switch query {
        case .at(let sequence):
            let text = absence(of: sequence, slot)
            return text.map { .nothing(.missing($0)) } ?? .at(sequence)
        case .since: return .notYet
        case .removed(let from): return .nothing(.message(removed(from: from, slot)))
        case .last(let subject):
            if let obstacle = indexObstacle(slot) { return obstacle }
            found = groups[slot].topic.newest(of: Array(subject.utf8))
        case .next(let subject, let from):
            if let obstacle = indexObstacle(slot) { return obstacle }
            found = groups[slot].topic.first(of: Array(subject.utf8), from: from)
        }
        if let found { return .at(found) }
        let name = groups[slot].configuration.name
        return .nothing(.missing("Topic \(name) has no matching message on this subject."))
    }

    /// How many runs of messages an answer names at most.
    private static let removedMax = 1_000

    /// Which messages are gone from the middle, as JSON: `removed`, pairs of a first and a last sequence, and
    /// `next`, from where on to ask for more.
    private func removed(from start: Sequence, _ slot: Int) -> [UInt8] {
        let runs = groups[slot].topic.contents.removedRuns(from: start, most: Self.removedMax)
        let pairs = runs.map { "[\($0.lowerBound),\($0.upperBound.previous)]" }
        let more =
            runs.count == Self.removedMax ? runs.last.map { ",\"next\":\($0.upperBound)" } : nil
        return Array("{\"removed\":[\(pairs.joined(separator: ","))]\(more ?? "")}".utf8)
    }

    /// Why a message is not there; `nil` if it is.
    private func absence(of sequence: Sequence, _ slot: Int) -> String? {
        let name = groups[slot].configuration.name
        let next = groups[slot].topic.appliedNextSequence
        if sequence >= next {
            return
                "Message \(sequence) of topic \(name) does not exist yet. The next sequence"
                + " is \(next)."
        }
        return groups[slot].topic.isRemoved(sequence)
            ? "Message \(sequence) of topic \(name) has expired or was removed."
            : nil
    }

    /// What is in the way of asking by subject, which is asked for if it can be; `nil`: nothing.
    private func indexObstacle(_ slot: Int) -> FoundMessage? {
        guard !groups[slot].configuration.isRestoring else {
            let text =
                "Topic \(groups[slot].configuration.name) is being restored. Look up the"
                + " message by sequence, or wait for the restore to finish."
            return .nothing(.refused(text))
        }
        if groups[slot].topic.isIndexComplete { return nil }
        guard !groups[slot].topic.isIndexTooLarge else {
            let text =
                "The topic's subject index exceeds the node's limit of"
                + " \(groups.subjectBudget.limit) bytes (subject_memory). Look up the message by"
                + " sequence instead."
            return .nothing(.refused(text))
        }
        groups[slot].topic.askForIndex()
        return .notYet
    }

    /// The most messages that are being looked for here at a time.
    static let messageReadsMax = 64

    /// How long it may take to find one: a leader, the topic's subjects, the disk and its repair.
    private static let messageWait = Instant.Span.seconds(10)

    func begin(_ token: UInt64, _ name: String, _ query: MessageQuery) {
        guard let slot = groups.slotOfName[Array(name.utf8)] else {
            let text = "Topic '\(name)' does not exist. Run `wiber topic ls` to list the topics."
            return shard.emit(.adminDone(token, .missing(text)))
        }
        if let text = query.refusal { return shard.refuse(token, text) }
        guard messageReads.count < Self.messageReadsMax else {
            let text =
                "This node already has \(messageReads.count) message lookups in progress."
                + " Try again in a moment, or use another node."
            return shard.emit(.adminDone(token, .busy(text)))
        }
        guard !groups[slot].proxiesReads else {
            return shard.emit(
                .adminDone(token, groups.redirect(slot) ?? .late(groups.unreadableText(slot)))
            )
        }
        let id = shard.token()
        messageReads[id] = MessageRead(
            command: token,
            group: groups[slot].id,
            query: query,
            deadline: shard.now + Self.messageWait
        )
        counters.messageReads += 1
        readIndex.request(slot) { [unowned self] result in
            switch result {
            case .applied(let index): startMessageRead(id, index)
            case .timedOut: endMessageRead(id, .late(groups.unreadableText(slot)))
            }
        }
    }

    /// What was committed when the message was asked for is applied here.
    private func startMessageRead(_ id: UInt64, _ index: LogIndex) {
        messageReads[id]?.index = index
        continueMessageRead(id)
        // What the index lacks is read at once.
        if messageReads[id]?.query.subject != nil { shard.requestSweep() }
    }

    /// Looks for the message, unless something is still missing for that.
    private func continueMessageRead(_ id: UInt64) {
        guard let read = messageReads[id], read.reading == nil, let slot = slot(for: read) else {
            return
        }
        if case .at(let sequence) = read.query, archive.mayBeArchived(sequence, slot) {
            messageReads[id]?.reading = sequence
            return readArchived(sequence, slot, for: id)
        }
        if case .since(let start) = read.query { return continueRead(id, since: start, slot) }
        switch find(read.query, slot) {
        case .notYet: break
        case .nothing(let outcome): endMessageRead(id, outcome)
        case .at(let sequence):
            switch groups.locate(of: sequence, slot, byteBudget: 1) {
            case .chunk(let chunk): deliver(id, sequence, [chunk], slot)
            case .plan(let plan):
                messageReads[id]?.reading = sequence
                diskReads.read(plan) { [unowned self] chunks in finishMessageRead(id, chunks ?? [])
                }
            case .gap, .end: endMessageRead(id, .late(Self.messageUnread))
            }
        }
    }

    /// The message was read from disk; it may have gone meanwhile, or there may be a newer one.
    private func finishMessageRead(_ id: UInt64, _ chunks: [Chunk]) {
        guard let read = messageReads[id], let sequence = read.reading else { return }
        if case .since(let start) = read.query { return finishRead(id, since: start, chunks) }
        messageReads[id]?.reading = nil
        guard let slot = slot(for: read), case .at(sequence) = find(read.query, slot) else {
            return continueMessageRead(id)
        }
        deliver(id, sequence, chunks, slot)
    }

    private func deliver(_ id: UInt64, _ sequence: Sequence, _ chunks: [Chunk], _ slot: Int) {
        let own = groups[slot].configuration.ownSubject ?? groups[slot].configuration.name
        var json: [UInt8]?
        for chunk in chunks {
            chunk.forEachMessage(from: sequence) { message in
                guard message.sequence == sequence else { return false }
                var writer = JSONWriter()
                writer.object(message, subject: own)
                json = writer.bytes
                return false
            }
        }
        endMessageRead(id, json.map { .message($0) } ?? .late(Self.messageUnread))
    }

    private func endMessageRead(_ id: UInt64, _ outcome: AdminOutcome) {
        guard let read = messageReads.removeValue(forKey: id) else { return }
        shard.emit(.adminDone(read.command, outcome))
    }

    /// Ends what is asked of a topic that is here no more.
    package func endReads(of group: GroupID, _ outcome: AdminOutcome) {
        for id in messageReads.keys.sorted() where messageReads[id]?.group == group {
            endMessageRead(id, outcome)
        }
    }

    /// Goes on with what waits for the topic's subjects, and ends what takes too long.
    package func sweep() {
        for id in messageReads.keys.sorted() {
            continueMessageRead(id)
            guard let read = messageReads[id], read.deadline <= shard.now else { continue }
            endMessageRead(id, .late(lateText(read)))
        }
    }

    private func lateText(_ read: MessageRead) -> String {
        if read.reading != nil { return Self.messageUnread }
        guard let slot = slot(for: read) else {
            return
                "This node's replica of the topic is behind or being repaired. Use another node."
        }
        return
            "The subject index of topic \(groups[slot].configuration.name) is still loading."
            + " Try again in a moment."
    }

    /// This node holds the topic no more.
    package func redirectReads(_ slot: Int) {
        let outcome = groups.redirect(slot) ?? .late(groups.unreadableText(slot))
        endReads(of: groups[slot].id, outcome)
    }

    private static let messageUnread =
        "This node could not read the message from disk or repair it in time. Use another"
        + " node, and run `wiber data check` on this one."

    /// How many chunks are looked through at a time.
    private static let chunksAtOnce = 64

    /// Goes on from where the last chunk ended.
    private func continueRead(_ id: UInt64, since start: Timestamp, _ slot: Int) {
        for _ in 0..<Self.chunksAtOnce {
            guard let read = messageReads[id] else { return }
            switch read.next.map({ groups.locate(of: $0, slot, byteBudget: 1) })
                ?? place(at: start, slot)
            {
            case .chunk(let chunk): if look(for: id, since: start, in: [chunk], slot) { return }
            case .plan(let plan):
                messageReads[id]?.reading = Sequence(.max)
                diskReads.read(plan) { [unowned self] chunks in finishMessageRead(id, chunks ?? [])
                }
                return
            case .gap(let next): messageReads[id]?.next = next
            case .end:
                let name = groups[slot].configuration.name
                let text = "Topic \(name) has no message at or after \(start.rfc3339)."
                return endMessageRead(id, .missing(text))
            }
        }
        shard.requestSweep()
    }

    /// Chunks were read from disk, or could not be.
    private func finishRead(_ id: UInt64, since start: Timestamp, _ chunks: [Chunk]) {
        messageReads[id]?.reading = nil
        guard let read = messageReads[id], let slot = slot(for: read) else { return }
        guard !chunks.isEmpty else { return endMessageRead(id, .late(Self.messageUnread)) }
        if !look(for: id, since: start, in: chunks, slot) { continueRead(id, since: start, slot) }
    }

    /// Whether the message is in one of some chunks, and has been delivered.
    private func look(
        for id: UInt64,
        since start: Timestamp,
        in chunks: [Chunk],
        _ slot: Int
    ) -> Bool {
        for chunk in chunks where chunk.header.index <= groups[slot].applied {
            var found: Sequence?
            chunk.forEachMessage(since: start) { message in
                guard !groups[slot].topic.isRemoved(message.sequence) else { return true }
                found = message.sequence
                return false
            }
            if let found {
                deliver(id, found, [chunk], slot)
                return true
            }
            messageReads[id]?.next = chunk.header.nextSequence
        }
        return false
    }

    private func place(at start: Timestamp, _ slot: Int) -> SequenceLocation {
        let id = groups[slot].id
        switch log.store.index(id, at: start, byteBudget: 1) {
        case .memory(let index):
            guard index <= groups[slot].applied, let chunk = log.store.chunk(id, at: index) else {
                return .end
            }
            return .chunk(chunk)
        case .segment(let plan): return .plan(plan)
        case .belowStart(let first): return .gap(next: first)
        case .beyondEnd: return .end
        }
    }

    private func readArchived(_ sequence: Sequence, _ slot: Int, for id: UInt64) {
        let isStarted = archive.read(sequence, slot) { [unowned self] result in
            switch result {
            case .messages(let messages, _): finishArchivedMessage(id, messages)
            case .failed(let text): endMessageRead(id, .late(text))
            }
        }
        if !isStarted { endMessageRead(id, .busy(ArchiveReader.busyText)) }
    }

    /// Whether any lookup is in progress.
    package var isReading: Bool { !messageReads.isEmpty }

    var queueLimits: [QueueLimit] {
        [QueueLimit("message lookups", messageReads.count, limit: Self.messageReadsMax)]
    }

    var metrics: [Metric] {
        [
            .counter("wiber_message_reads_total", "Single-message lookups.", counters.messageReads),
            .gauge(
                "wiber_message_reads_open",
                "Single-message lookups in progress.",
                messageReads.count
            ),
        ]
    }
}
