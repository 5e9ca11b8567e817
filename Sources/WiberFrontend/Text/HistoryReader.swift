import WiberBase
import WiberBroker
import WiberReplica
import WiberShard
import WiberStorage
import WiberTopic
import WiberTransport
import WiberWire

/// A `HISTORY` request in progress.
struct HistoryJob {
    let connection: ConnectionID
    let slot: UInt64
    let group: GroupID
    /// The first sequence that was requested; `nil` asks for the newest messages.
    let from: Sequence?
    let limit: UInt64
    var next = Sequence.zero
    var end = Sequence.zero
    /// The topic's first sequence at the time of the last archive read.
    var archiveEnd = Sequence.zero
    /// The number of messages that may still be added to the reply.
    var left: UInt64 = 0
    /// The number of newest messages to retry with, after a reply turned out too large.
    var fitting: UInt64?
    /// Whether the reply reached its size limit before the last message.
    var isCut = false
    var writer: HistoryWriter?
}

/// Answers `HISTORY` requests.
///
/// A request first waits for a read index (docs/invariants.md, "Linearizable reads"). It then
/// collects messages from the archive, from disk and from memory, until it reaches its count or the
/// size limit of a reply.
final class HistoryReader {
    private let shard: ShardContext
    private let diskReads: DiskReads
    private let clients: ClientTable
    private let groups: GroupTable
    private let readIndex: ReadIndex
    private let archive: ArchiveReader
    private let sessions: SessionTable
    private let proxy: ReadProxy
    private let meter: SessionMeter

    private var histories: [UInt64: HistoryJob] = [:]

    init(
        _ lower: FrontendDependencies,
        _ sessions: SessionTable,
        _ proxy: ReadProxy,
        _ meter: SessionMeter
    ) {
        shard = lower.shard
        diskReads = lower.storage.diskReads
        clients = lower.transport.clients
        groups = lower.replicas.groups
        readIndex = lower.replicas.readIndex
        archive = lower.broker.archive
        self.sessions = sessions
        self.proxy = proxy
        self.meter = meter
    }

    private func continueHistory(
        _ id: UInt64,
        _ messages: [ImportedMessage],
        through: Sequence?
    ) {
        guard var job = histories[id] else { return }
        for message in messages where message.sequence >= job.next && job.left > 0 {
            guard let writer = job.writer,
                writer.byteCount + message.body.count <= shard.limits.historyBytes
                    || writer.count == 0
            else {
                job.end = min(job.end, message.sequence)
                break
            }
            message.withMessage { job.writer?.add($0) }
            job.left -= 1
            job.next = message.sequence.next
        }
        // Messages that moved to the archive during the read are fetched by the next one.
        if job.left > 0, job.next < job.end {
            job.next = max(job.next, through?.next ?? job.archiveEnd)
        }
        histories[id] = job
        continueHistory(id)
    }

    /// Starts a request, whose reply completes the job's ticket.
    func beginHistory(_ job: HistoryJob) {
        let id = shard.token()
        histories[id] = job
        sessions.counters.histories += 1
        guard let slot = groups.slotOfGroup[job.group] else { return }
        readIndex.request(slot) { [unowned self] result in
            switch result {
            case .applied: startHistory(id, slot)
            case .timedOut: fail(id, .noLeader, groups.unreadableText(slot))
            }
        }
    }

    private func startHistory(_ id: UInt64, _ slot: Int) {
        guard var job = histories[id] else { return }
        let first = groups[slot].topic.firstSequence
        let end = groups[slot].topic.appliedNextSequence
        let limit = min(job.limit, shard.limits.historyMessages)
        job.left = job.fitting ?? limit
        job.isCut = false
        if let from = job.from {
            let isArchived = archive.mayBeArchived(from, slot)
            job.next = min(isArchived ? from : max(from, first), end)
        } else {
            job.next = groups[slot].topic.start(ofNewest: job.left)
        }
        job.end = end
        job.writer = HistoryWriter(
            topic: groups[slot].configuration.name,
            subject: groups[slot].configuration.ownSubject,
            from: job.next,
            limit: limit
        )
        histories[id] = job
        continueHistory(id)
    }

    private func continueHistory(_ id: UInt64) {
        guard var job = histories[id], let group = groups.slotOfGroup[job.group] else { return }
        while admitHistory(id, job), job.left > 0 {
            if archive.mayBeArchived(job.next, group), job.next < job.end {
                return askArchive(id, job, group)
            }
            job.next = groups[group].topic.firstKept(from: job.next)
            guard job.next < job.end, (job.writer?.byteCount ?? 0) < shard.limits.historyBytes
            else {
                job.isCut = job.isCut || job.next < job.end
                break
            }
            let budget = job.left == 1 ? 1 : 1 << 20
            switch groups.locate(of: job.next, group, byteBudget: budget) {
            case .chunk(let chunk): add(chunk, to: &job, group)
            case .plan(let plan):
                histories[id] = job
                diskReads.start(plan, .trimmable) { [unowned self] in handle($0, for: id) }
                return
            case .gap(let next): job.next = max(next, job.next.next)
            case .end: job.end = job.next
            }
        }
        if histories[id] != nil { finishHistory(id, job) }
    }

    /// Charges a growing reply to its client, or fails the request if too many are in progress.
    private func admitHistory(_ id: UInt64, _ job: HistoryJob) -> Bool {
        guard let session = sessions[job.connection] else { return true }
        session.historyBytes = job.writer?.byteCount ?? 0
        meter.charge(session)
        guard sessions.clientMemory.refusesHistory(of: session.historyBytes) else { return true }
        session.historyBytes = 0
        meter.charge(session)
        histories[id] = nil
        let text = "Too many large replies are in progress. Try again, or ask for fewer messages."
        clients.fail(job.connection, job.slot, .overloaded, text)
        return false
    }

    private func finishHistory(_ id: UInt64, _ job: HistoryJob) {
        // If the newest messages do not fit, retry with fewer, so that the reply ends at the
        // newest.
        if job.from == nil, job.isCut, let count = job.writer?.count,
            let slot = groups.slotOfGroup[job.group]
        {
            histories[id] = job
            histories[id]?.fitting = max(1, count / 2)
            return startHistory(id, slot)
        }
        histories[id] = nil
        var text: [UInt8] = []
        job.writer?.finish(into: &text)
        clients.complete(job.connection, job.slot, text)
    }

    private func askArchive(_ id: UInt64, _ before: HistoryJob, _ slot: Int) {
        var job = before
        job.archiveEnd = groups[slot].topic.firstSequence
        histories[id] = job
        // If the reply is full, send the messages collected so far.
        let isFull = (job.writer?.byteCount ?? 0) >= shard.limits.historyBytes
        if isFull { return finishHistory(id, job) }
        let isStarted = archive.read(job.next, slot) { [unowned self] result in
            switch result {
            case .messages(let messages, let through):
                continueHistory(id, messages, through: through)
            case .failed(let text): fail(id, .storage, text)
            }
        }
        guard !isStarted else { return }
        archive.countFailedRead()
        fail(id, .storage, ArchiveReader.busyText)
    }

    private func add(_ chunk: Chunk, to job: inout HistoryJob, _ slot: Int) {
        let before = job.next
        let contents = groups[slot].topic.contents
        chunk.forEachMessage(from: before) { message in
            guard job.left > 0 else { return false }
            guard !contents.isRemoved(message.sequence) else {
                job.next = message.sequence.next
                return true
            }
            guard message.sequence < job.end, let writer = job.writer,
                writer.byteCount + message.length <= shard.limits.historyBytes || writer.count == 0
            else {
                job.isCut = job.isCut || message.sequence < job.end
                job.end = min(job.end, message.sequence)
                return false
            }
            job.writer?.add(message)
            job.left -= 1
            job.next = message.sequence.next
            return true
        }
        if job.next == before { job.next = max(job.next.next, chunk.header.nextSequence) }
    }

    private func handle(_ event: ReadEvent, for id: UInt64) {
        switch event {
        case .done(let chunks, _): continueHistory(id, chunks)
        case .failed: fail(id, .storage, DiskReads.failureText)
        case .trimmed: continueHistory(id)
        case .waitingForRepair, .reissued: break
        }
    }

    private func continueHistory(_ id: UInt64, _ chunks: [Chunk]) {
        guard var job = histories[id], let slot = groups.slotOfGroup[job.group] else { return }
        let before = job.next
        for chunk in chunks where chunk.header.nextSequence > job.next && job.next < job.end {
            add(chunk, to: &job, slot)
        }
        histories[id] = job
        guard job.next > before else { return fail(id, .storage, DiskReads.failureText) }
        continueHistory(id)
    }

    private func fail(_ id: UInt64, _ code: LineErrorCode, _ text: String) {
        guard let job = histories.removeValue(forKey: id) else { return }
        clients.fail(job.connection, job.slot, code, text)
    }

    /// Fails the requests for a deleted topic.
    func failAll(of group: GroupID, _ text: String) {
        for id in histories.keys.sorted() where histories[id]?.group == group {
            fail(id, .noTopic, text)
        }
    }

    /// Forgets the requests of a connection that has closed.
    func cancelAll(of connection: ConnectionID) {
        for id in histories.keys.sorted() where histories[id]?.connection == connection {
            histories[id] = nil
        }
    }

    /// Passes the requests for a topic to another node, because the replica is leaving this one.
    func proxyAll(_ slot: Int) {
        let group = groups[slot]
        for id in histories.keys.sorted() {
            guard let job = histories[id], job.group == group.id else { continue }
            histories[id] = nil
            let from = job.from.map { "\($0)" } ?? "-"
            let line = "HISTORY \(group.configuration.name) \(from) \(job.limit)"
            proxy.forward(.request(line), slot, for: job.connection, at: job.slot)
        }
    }

    var metrics: [Metric] {
        [
            .counter("wiber_histories_total", "HISTORY requests.", sessions.counters.histories)
        ]
    }
}
