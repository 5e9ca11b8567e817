import WiberBase
import WiberLog
import WiberRaft
import WiberTopic
import WiberWire

/// A HISTORY that is being answered.
struct HistoryJob {
    let connection: ConnectionID
    let slot: UInt64
    let group: GroupID
    /// What was asked for; `nil`: the newest.
    let from: Sequence?
    let limit: UInt64
    var next = Sequence.zero
    var end = Sequence.zero
    /// Where the topic began when the archive was asked last.
    var archiveEnd = Sequence.zero
    /// How many more messages belong to it.
    var left: UInt64 = 0
    /// How many of the newest fit into a reply, if that is known.
    var fitting: UInt64?
    /// Whether the reply was full before the end.
    var isCut = false
    var writer: HistoryWriter?
}

/// Linearizable reads: confirmed by the leader, served from this node's own log
/// (docs/invariants.md, "Linearizable reads").
extension ShardCore {
    /// Begins a HISTORY; its reply comes at `slot` of the connection.
    func beginHistory(_ job: HistoryJob) {
        let id = token()
        histories[id] = job
        counters.histories += 1
        requestRead(job.group, .history(id))
    }

    func requestRead(_ group: GroupID, _ origin: Group.Read.Origin) {
        guard let slot = slotOfGroup[group] else { return }
        let context = token()
        groups[slot].reads[context] = Group.Read(
            origin: origin,
            index: nil,
            deadline: time.now + leaderWait
        )
        if Mutant.historyLocal.isOn { return readReady(slot, context, groups[slot].applied) }
        askReadIndex(slot, context)
    }

    /// Asks the leader, this node or another, how far a read must have been applied.
    private func askReadIndex(_ slot: Int, _ context: UInt64) {
        if groups[slot].isLeader {
            step(slot, .readIndex(context: context))
        } else if let leader = groups[slot].leader, let place = place(of: leader),
            peers[place].openLane != nil
        {
            sendFrame(
                .readIndexRequest(ReadIndexRequest(request: context, group: groups[slot].id)),
                to: place
            )
        } else {
            unaskedReads.append((groups[slot].id, context))
        }
    }

    /// Reads that found no leader are asked again at each sweep, until their deadline.
    func retryReads() {
        let unasked = unaskedReads
        unaskedReads.removeAll(keepingCapacity: true)
        for (group, context) in unasked {
            guard let slot = slotOfGroup[group], let read = groups[slot].reads[context],
                read.index == nil
            else { continue }
            askReadIndex(slot, context)
        }
    }

    /// Asks another leader: what the one before was asked, or has answered, may be lost.
    func askAgain(_ slot: Int) {
        for context in groups[slot].reads.keys.sorted() {
            guard let read = groups[slot].reads[context], read.index == nil else { continue }
            if case .peer = read.origin { continue }
            // An answer to the first question counts no more.
            let again = token()
            groups[slot].reads[context] = nil
            groups[slot].reads[again] = read
            unaskedReads.append((groups[slot].id, again))
        }
    }

    func receiveReadIndex(_ request: ReadIndexRequest, from node: NodeID) {
        guard let slot = slotOfGroup[request.group], groups[slot].isLeader else {
            return sendReadIndexReply(to: node, request.request, request.group, nil)
        }
        let context = token()
        groups[slot].reads[context] = Group.Read(
            origin: .peer(node, request: request.request),
            index: nil,
            deadline: time.now + leaderWait
        )
        step(slot, .readIndex(context: context))
    }

    func receiveReadIndexReply(_ reply: ReadIndexReply, from node: NodeID) {
        if let group = wound(awaiting: reply.request) { return barrierReply(group, reply.index) }
        guard let slot = slotOfGroup[reply.group] else { return }
        if let index = reply.index {
            readReady(slot, reply.request, index)
        } else if groups[slot].reads[reply.request] != nil {
            unaskedReads.append((reply.group, reply.request))
        }
    }

    private func sendReadIndexReply(
        to node: NodeID,
        _ request: UInt64,
        _ group: GroupID,
        _ index: LogIndex?
    ) {
        guard let place = place(of: node) else { return }
        sendFrame(
            .readIndexReply(ReadIndexReply(request: request, group: group, index: index)),
            to: place
        )
    }

    func readReady(_ slot: Int, _ context: UInt64, _ index: LogIndex) {
        guard let read = groups[slot].reads[context], read.index == nil else { return }
        if case .peer(let node, let request) = read.origin {
            groups[slot].reads[context] = nil
            return sendReadIndexReply(to: node, request, groups[slot].id, index)
        }
        groups[slot].reads[context]?.index = index
        if index <= groups[slot].applied { answerRead(slot, context) }
    }

    func readFailed(_ slot: Int, _ context: UInt64) {
        guard let read = groups[slot].reads[context] else { return }
        switch read.origin {
        case .peer(let node, let request):
            groups[slot].reads[context] = nil
            sendReadIndexReply(to: node, request, groups[slot].id, nil)
        case .history, .backup, .message, .topics, .lookup, .purge:
            unaskedReads.append((groups[slot].id, context))
        }
    }

    /// Serves the reads whose index is applied.
    func answerReads(_ slot: Int) {
        guard !groups[slot].reads.isEmpty else { return }
        let applied = groups[slot].applied
        for context in groups[slot].reads.keys.sorted() {
            guard let index = groups[slot].reads[context]?.index, index <= applied else { continue }
            answerRead(slot, context)
        }
    }

    private func answerRead(_ slot: Int, _ context: UInt64) {
        guard let read = groups[slot].reads.removeValue(forKey: context), let index = read.index
        else { return }
        switch read.origin {
        case .history(let id): startHistory(id, slot)
        case .backup(let id): startBackup(id, slot)
        case .message(let id): startMessageRead(id, index)
        case .topics: topicsAreKnown()
        case .lookup(let id): lookedUp(id)
        case .purge(let id): finishConfirmation(id, slot, isConfirmed: true)
        case .peer: break  // Answered as soon as its index was known.
        }
    }

    func expireReads(_ slot: Int) {
        guard !groups[slot].reads.isEmpty else { return }
        for context in groups[slot].reads.keys.sorted() {
            guard let read = groups[slot].reads[context], read.deadline < time.now else { continue }
            groups[slot].reads[context] = nil
            switch read.origin {
            case .peer(let node, let request):
                sendReadIndexReply(to: node, request, groups[slot].id, nil)
            case .history(let id):
                guard let job = histories.removeValue(forKey: id) else { continue }
                fail(job.connection, job.slot, .noLeader, unreadableText(slot))
            case .backup(let id): failBackup(id, unreadableText(slot))
            case .message(let id): expireMessageRead(id, slot)
            case .topics: break  // It is asked again.
            case .lookup(let id): lookupFailed(id)
            case .purge(let id): finishConfirmation(id, slot, isConfirmed: false)
            }
        }
    }

    // MARK: HISTORY

    private func startHistory(_ id: UInt64, _ slot: Int) {
        guard var job = histories[id] else { return }
        let first = groups[slot].topic.firstSequence
        let end = groups[slot].topic.appliedNextSequence
        let limit = min(job.limit, limits.historyMessages)
        job.left = job.fitting ?? limit
        job.isCut = false
        if let from = job.from {
            let isArchived = mayBeArchived(from, slot)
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

    func continueHistory(_ id: UInt64) {
        guard var job = histories[id], let group = slotOfGroup[job.group] else { return }
        while admitHistory(id, job), job.left > 0 {
            if mayBeArchived(job.next, group), job.next < job.end {
                return askArchive(id, job, group)
            }
            job.next = groups[group].topic.firstKept(from: job.next)
            guard job.next < job.end, (job.writer?.byteCount ?? 0) < limits.historyBytes else {
                job.isCut = job.isCut || job.next < job.end
                break
            }
            let budget = job.left == 1 ? 1 : 1 << 20
            switch place(of: job.next, group, byteBudget: budget) {
            case .chunk(let chunk): add(chunk, to: &job, group)
            case .plan(let plan):
                histories[id] = job
                startRead(plan, for: .history(id))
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
        charge(session)
        guard clientMemory.refusesHistory(of: session.historyBytes) else { return true }
        session.historyBytes = 0
        charge(session)
        histories[id] = nil
        let text = "Too many large replies are in progress. Try again, or ask for fewer messages."
        fail(job.connection, job.slot, .overloaded, text)
        return false
    }

    private func finishHistory(_ id: UInt64, _ job: HistoryJob) {
        // Who wants the newest messages gets fewer of them rather than older ones.
        if job.from == nil, job.isCut, let count = job.writer?.count,
            let slot = slotOfGroup[job.group]
        {
            histories[id] = job
            histories[id]?.fitting = max(1, count / 2)
            return startHistory(id, slot)
        }
        histories[id] = nil
        var text: [UInt8] = []
        job.writer?.finish(into: &text)
        complete(job.connection, job.slot, text)
    }

    private func askArchive(_ id: UInt64, _ before: HistoryJob, _ slot: Int) {
        var job = before
        job.archiveEnd = groups[slot].topic.firstSequence
        histories[id] = job
        // What is there so far is an answer, too.
        let isFull = (job.writer?.byteCount ?? 0) >= limits.historyBytes
        if isFull { return finishHistory(id, job) }
        guard readArchive(job.next, slot, for: .history(id)) else {
            return failArchiveRead(.history(id), Self.archiveBusy)
        }
    }

    func add(_ chunk: Chunk, to job: inout HistoryJob, _ slot: Int) {
        let before = job.next
        let contents = groups[slot].topic.contents
        chunk.forEachMessage(from: before) { message in
            guard job.left > 0 else { return false }
            guard !contents.isRemoved(message.sequence) else {
                job.next = message.sequence.next
                return true
            }
            guard message.sequence < job.end, let writer = job.writer,
                writer.byteCount + message.length <= limits.historyBytes || writer.count == 0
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

    /// Where the message with a sequence is to be had.
    enum MessagePlace {
        case chunk(Chunk)
        case plan(ReadPlan)
        /// Nothing has this sequence; the next that exists is this one.
        case gap(next: Sequence)
        case end
    }

    /// Finds a committed message; what is read from disk has `byteBudget` bytes at most, or one chunk.
    func place(
        of sequence: Sequence,
        _ slot: Int,
        byteBudget: Int = 1 << 20
    ) -> MessagePlace {
        let id = groups[slot].id
        switch askStore({ $0.index(id, of: sequence, byteBudget: byteBudget) }) {
        case .memory(let index):
            guard index <= groups[slot].applied, let chunk = askStore({ $0.chunk(id, at: index) })
            else {
                return .end
            }
            return .chunk(chunk)
        case .segment(let plan): return .plan(plan)
        case .belowStart(let first):
            return .gap(next: max(first, groups[slot].topic.firstSequence))
        case .beyondEnd: return .end
        }
    }
}
