import WiberBase
import WiberBroker
import WiberClientProtocols
import WiberFrontend
import WiberLog
import WiberPeerProtocol
import WiberReplica
import WiberShardContext
import WiberStorage
import WiberTopic
import WiberTransport

/// Answers `HISTORY` requests.
///
/// A request first waits for a read index (docs/design/reads.md#linearizable-reads). It then
/// collects messages from the archive, from disk and from memory, until it reaches its count or the
/// size limit of a reply.
final class HistoryResponder {
    private let shard: ShardContext
    private let diskReads: DiskReads
    private let clients: ClientTable
    private let groups: GroupTable
    private let readIndex: ReadIndex

    private let sessions: SessionTable
    private let proxy: ReadProxy
    private let meter: SessionMeter

    private var jobs: [UInt64: HistoryJob] = [:]
    /// The jobs that continue in a later turn, next first.
    private var yielded = RingBuffer<UInt64>()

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

        self.sessions = sessions
        self.proxy = proxy
        self.meter = meter
    }

    // MARK: Requests

    /// Starts a request, whose reply completes the job's ticket.
    func begin(_ job: HistoryJob) {
        let id = shard.token()
        jobs[id] = job
        sessions.counters.histories += 1
        if let slot = groups.slotOfGroup[job.group] { confirm(id, slot) }
    }

    /// Starts a job from its beginning, once this replica has all committed messages.
    private func confirm(_ id: UInt64, _ slot: GroupSlot) {
        readIndex.request(slot) { [unowned self] result in
            switch result {
            case .applied: start(id, slot)
            case .timedOut: fail(id, .noLeader, groups.unreadableText(slot))
            }
        }
    }

    /// Fails the requests for a deleted topic.
    func failAll(of group: GroupID, _ text: String) {
        for id in jobs.keys.sorted() where jobs[id]?.group == group {
            fail(id, .noTopic, text)
        }
    }

    /// Forgets the requests of a connection that has closed.
    func cancelAll(of connection: ConnectionID) {
        for id in jobs.filter({ $0.value.connection == connection }).keys { jobs[id] = nil }
    }

    /// Passes the requests for a topic to another node, because the replica is leaving this one.
    func proxyAll(_ slot: GroupSlot) {
        let group = groups[slot]
        for id in jobs.keys.sorted() {
            guard let job = jobs[id], job.group == group.id else { continue }
            jobs[id] = nil
            let from = job.from.map { "\($0)" } ?? "-"
            let line = "HISTORY \(group.configuration.name) \(from) \(job.limit)"
            proxy.forward(.request(line), slot, for: job.connection, at: job.ticket)
        }
    }

    /// Whether a job that has yielded can continue.
    var hasYielded: Bool { !yielded.isEmpty && !sessions.clientMemory.isTransitFull }

    /// Continues the jobs that did not fit into the last turn, as far as the budget allows.
    func resumeYielded() {
        guard hasYielded else { return }
        shard.work.perform(.history) {
            while !shard.work.isExhausted, let id = yielded.popFirst() { advance(id) }
        }
    }

    // MARK: Building the reply

    /// Sets the range of a job from the applied state, and begins to collect its messages.
    private func start(_ id: UInt64, _ slot: GroupSlot) {
        guard var job = jobs[id] else { return }
        let first = groups[slot].topic.firstSequence
        let end = groups[slot].topic.appliedNextSequence
        let limit = min(job.limit, shard.limits.historyMessages)
        job.remaining = job.reducedCount ?? limit
        job.isTruncated = false
        if let from = job.from {
            job.next = min(max(from, first), end)
        } else {
            job.next = groups[slot].topic.start(ofNewest: job.remaining)
        }
        job.end = end
        job.writer = HistoryWriter(
            topic: groups[slot].configuration.name,
            subject: groups[slot].configuration.defaultSubject,
            from: job.next,
            limit: limit
        )
        jobs[id] = job
        advance(id)
    }

    /// Adds messages until the reply is complete, or until a disk or archive read is needed.
    private func advance(_ id: UInt64) {
        guard var job = jobs[id], let slot = groups.slotOfGroup[job.group] else { return }
        while admit(id, job), job.remaining > 0 {
            job.next = groups[slot].topic.firstKept(from: job.next)
            guard job.next < job.end, (job.writer?.byteCount ?? 0) < shard.limits.historyBytes
            else {
                job.isTruncated = job.isTruncated || job.next < job.end
                break
            }
            guard !shard.work.isExhausted, !sessions.clientMemory.isTransitFull else {
                jobs[id] = job
                return yielded.append(id)
            }
            let budget = job.remaining == 1 ? 1 : min(1 << 20, shard.work.budget)
            switch groups.locate(of: job.next, slot, byteBudget: budget) {
            case .chunk(let chunk): add(chunk, to: &job, slot)
            case .plan(var plan):
                plan.lastSequence = lastSequence(for: job, slot) ?? plan.lastSequence
                jobs[id] = job
                shard.work.charge(bytes: budget)
                diskReads.start(plan, .trimmable) { [unowned self] in handle($0, for: id) }
                return
            case .gap(let next): job.next = max(next, job.next.next)
            // A snapshot has replaced the log during the request.
            case .end where groups[slot].missingBefore > .zero: return confirm(id, slot)
            case .end: job.end = job.next
            }
        }
        if jobs[id] != nil { finish(id, job) }
    }

    /// The last message that a job needs, if no deleted one precedes it.
    private func lastSequence(for job: HistoryJob, _ slot: GroupSlot) -> Sequence? {
        let end: Sequence = Sequence(job.next.rawValue + job.remaining)
        let isDense: Bool = groups.withTopic(slot) { $0.goneCount(from: job.next, to: end) == 0 }
        return isDense ? Sequence(end.rawValue - 1) : nil
    }

    /// Charges a growing reply to its client, or fails the request if too many are in progress.
    private func admit(_ id: UInt64, _ job: HistoryJob) -> Bool {
        guard let session = sessions[job.connection] else { return true }
        session.text.historyBytes = job.writer?.byteCount ?? 0
        meter.charge(session)
        guard sessions.clientMemory.refusesHistory(of: session.text.historyBytes) else {
            return true
        }
        shard.budgets.noteRefusal(by: .clientMemory)
        session.text.historyBytes = 0
        meter.charge(session)
        jobs[id] = nil
        let text = "Too many large replies are in progress. Try again, or ask for fewer messages."
        clients.fail(job.connection, job.ticket, .overloaded, text)
        return false
    }

    /// Returns `false` if the job must yield, possibly in the middle of the chunk.
    @discardableResult
    private func add(_ chunk: Chunk, to job: inout HistoryJob, _ slot: GroupSlot) -> Bool {
        let before = job.next
        var headers = HeaderWork()
        groups.contents(slot).forEachRetained(in: chunk, from: before) { message in
            guard job.remaining > 0 else { return false }
            guard message.sequence < job.end, fits(message.length, in: job) else {
                job.isTruncated = job.isTruncated || message.sequence < job.end
                job.end = min(job.end, message.sequence)
                return false
            }
            job.next = message.sequence.next
            if RedrivenCopy.isCopy(message.body) { return true }
            job.writer?.add(message)
            shard.work.charge(bytes: 8 * message.length + 16 * WorkMeter.step)
            headers.charge(message, to: shard.work)
            job.remaining -= 1
            return !headers.mustYield
        }
        if job.next == before { job.next = max(job.next.next, chunk.header.nextSequence) }
        return !headers.mustYield
    }

    /// Whether the reply has space for a message of this size; the first one always fits.
    private func fits(_ size: Int, in job: HistoryJob) -> Bool {
        guard let used: Int = job.writer?.byteCount else { return false }
        return used == 0 || used + size <= shard.limits.historyBytes
    }

    private func finish(_ id: UInt64, _ job: HistoryJob) {
        // If the newest messages do not fit, retry with fewer, so that the reply ends at the
        // newest.
        if job.from == nil, job.isTruncated, let count = job.writer?.count,
            let slot = groups.slotOfGroup[job.group]
        {
            jobs[id] = job
            jobs[id]?.reducedCount = max(1, count / 2)
            return start(id, slot)
        }
        jobs[id] = nil
        var text: [UInt8] = []
        job.writer?.finish(into: &text)
        shard.work.charge(bytes: text.count)
        clients.complete(job.connection, job.ticket, text)
    }

    private func fail(_ id: UInt64, _ code: ErrorCode, _ text: String) {
        guard let job = jobs.removeValue(forKey: id) else { return }
        clients.fail(job.connection, job.ticket, code, text)
    }

    // MARK: Disk and archive reads

    private func handle(_ event: ReadEvent, for id: UInt64) {
        switch event {
        case .done(let chunks, _): diskReadEnded(id, chunks)
        case .failed: fail(id, .storage, diskReads.archiveFailure ?? DiskReads.failureText)
        case .trimmed: advance(id)
        case .waitingForRepair, .reissued: break
        }
    }

    private func diskReadEnded(_ id: UInt64, _ chunks: [Chunk]) {
        guard var job = jobs[id], let slot = groups.slotOfGroup[job.group] else { return }
        // Reading the chunks again is better than keeping them for every waiting client.
        guard !shard.work.isExhausted else { return yielded.append(id) }
        let before = job.next
        for chunk in chunks where chunk.header.nextSequence > job.next && job.next < job.end {
            guard add(chunk, to: &job, slot) else { break }
        }
        jobs[id] = job
        guard job.next > before else { return fail(id, .storage, DiskReads.failureText) }
        advance(id)
    }

    // MARK: Metrics

    var metrics: [Metric] {
        [
            .counter("wiber_histories_total", "HISTORY requests.", sessions.counters.histories)
        ]
    }
}
