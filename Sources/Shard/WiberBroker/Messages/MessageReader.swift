package import WiberBase
import WiberJSON
import WiberLog
import WiberPeerProtocol
import WiberReplica
package import WiberShardContext
import WiberStorage
import WiberSubject
import WiberTopic

/// The result of resolving a query to a sequence.
private enum Resolution {
    case at(Sequence)
    /// The message does not exist, or the query ends with another outcome.
    case ended(AdminOutcome)
    /// The subject index is still loading, or is being searched.
    case pending
}

/// Looks up single messages by sequence, subject or time.
///
/// A lookup first obtains a read index from the leader, and is then served from this node's log or
/// archive (docs/design/reads.md#linearizable-reads). Each lookup is answered exactly once, at the
/// latest by the first sweep after its deadline.
package final class MessageReader {
    private let shard: ShardContext
    private let log: LogScheduler
    private let diskReads: DiskReads
    private let groups: GroupTable
    private let readIndex: ReadIndex
    package let cache: MessageCache

    /// The maximum number of lookups in progress for admin commands.
    static let lookupsMax = 64
    /// The maximum number of lookups in progress for components.
    private static let findsMax = 1_024

    /// The time that a lookup may go without progress, which covers an election or a repair.
    private static let timeout = Instant.Span.seconds(10)

    /// The maximum number of ranges in the reply to a query for removed messages.
    private static let removedRunsMax = 1_000

    /// The maximum number of chunks that a query by time scans in one step.
    private static let chunksPerScan = 64

    /// The number of steps that a search by subject takes at a time.
    private static let searchSteps = 4_096

    private static let unreadableText =
        "This node could not read the message from disk or repair it in time. Use another"
        + " node, and run `wiber data check` on this one."

    /// The lookups in progress, by token.
    private var lookups: [UInt64: MessageLookup] = [:]
    /// The number of those that components have started.
    private var findCount = 0
    private var lookupCount: UInt64 = 0

    init(_ lower: BrokerDependencies) {
        shard = lower.shard
        log = lower.storage.log
        diskReads = lower.storage.diskReads
        groups = lower.replicas.groups
        readIndex = lower.replicas.readIndex
        cache = MessageCache(lower)
    }

    // MARK: - Starting and ending lookups

    /// Starts a lookup in the named topic for the admin command `token`.
    func begin(_ token: UInt64, _ name: String, in account: AccountName, _ query: MessageQuery) {
        guard let slot = groups.slot(named: name.utf8, in: account) else {
            return shard.finishCommand(token, AdminOutcome(.noTopic(name)))
        }
        if let text = query.refusal { return shard.refuse(token, .badArguments, text) }
        guard hasPlace(isCommand: true, in: account) else {
            let text =
                "This node already has \(lookups.count) message lookups in progress."
                + " Try again in a moment, or use another node."
            return shard.finishCommand(token, .failed(.overloaded, text))
        }
        guard !groups[slot].proxiesReads else {
            return shard.finishCommand(
                token,
                groups.redirect(slot) ?? .failed(.noLeader, groups.unreadableText(slot))
            )
        }
        let id = shard.token()
        lookups[id] = MessageLookup(
            requester: .command(token),
            group: groups[slot].id,
            account: groups[slot].account,
            query: query,
            deadline: IndexDeadline(now: shard.now, patience: Self.timeout)
        )
        lookupCount += 1
        readIndex.request(slot) { [unowned self] result in
            switch result {
            case .applied(let index): didConfirm(id, index)
            case .timedOut: finish(id, .failed(.noLeader, groups.unreadableText(slot)))
            }
        }
    }

    /// Looks up a message in the state that this node has applied, without a read index.
    ///
    /// `completion` is called once, possibly before this function returns. `readsAhead` says that
    /// the following messages will be needed too.
    package func find(
        _ query: MessageQuery,
        _ slot: GroupSlot,
        readsAhead: Bool = false,
        completion: @escaping (MessageLookupResult) -> Void
    ) {
        guard hasPlace(isCommand: false, in: groups[slot].account) else {
            return completion(.failed)
        }
        let id = shard.token()
        lookups[id] = MessageLookup(
            requester: .component(completion),
            group: groups[slot].id,
            account: groups[slot].account,
            query: query,
            deadline: IndexDeadline(now: shard.now, patience: Self.timeout),
            readsAhead: readsAhead
        )
        findCount += 1
        lookupCount += 1
        didConfirm(id, groups[slot].applied)
    }

    /// Whether any lookup is in progress.
    package var isReading: Bool { !lookups.isEmpty }

    /// Continues the lookups that are waiting, and ends those whose deadline has passed.
    package func sweep() {
        cache.sweep()
        for id in lookups.keys.sorted() {
            advance(id)
            guard let lookup = lookups[id], lookup.deadline.time <= shard.now else { continue }
            finish(id, .failed(lookup.reading == nil ? .unknown : .storage, timeoutText(lookup)))
        }
    }

    /// Ends all lookups in a topic with the same outcome.
    package func endReads(of group: GroupID, _ outcome: AdminOutcome) {
        for id in lookups.keys.sorted() where lookups[id]?.group == group {
            finish(id, outcome)
        }
    }

    /// Redirects a topic's lookups to another node, because this node no longer has a replica.
    package func redirectReads(_ slot: GroupSlot) {
        let outcome = groups.redirect(slot) ?? .failed(.noLeader, groups.unreadableText(slot))
        endReads(of: groups[slot].id, outcome)
    }

    /// Continues a lookup once this node has applied its read index.
    private func didConfirm(_ id: UInt64, _ index: LogIndex) {
        lookups[id]?.index = index
        advance(id)
        // Start loading the subject index without delay.
        if lookups[id]?.query.subject != nil { shard.requestSweep() }
    }

    /// Serves a lookup, unless it still waits for its read index, a read or the subject index.
    private func advance(_ id: UInt64) {
        guard let lookup = lookups[id], lookup.reading == nil, let slot = slot(for: lookup) else {
            return
        }

        if case .since(let start) = lookup.query { return scan(id, since: start, slot) }
        switch resolve(id, lookup.query, slot) {
        case .pending: break
        case .ended(let outcome): finish(id, outcome)
        case .at(let sequence):
            switch cache.cursor(at: sequence, slot, readsAhead: lookup.readsAhead) {
            case .found(let cursor): deliver(id, sequence, cursor, slot)
            case .stored(let plan):
                lookups[id]?.reading = sequence
                cache.load(plan, for: sequence, isLimited: false) { [unowned self] in
                    finishRead(id, $0)
                }
            case .unavailable: finish(id, .failed(.storage, Self.unreadableText))
            }
        }
    }

    private func finish(_ id: UInt64, _ outcome: AdminOutcome) {
        guard let lookup = lookups.removeValue(forKey: id) else { return }
        switch lookup.requester {
        case .command(let token): shard.finishCommand(token, outcome)
        case .component(let completion):
            findCount -= 1
            switch outcome {
            case .failed(.noMessage, _), .failed(.noTopic, _): completion(.missing)
            case _: completion(.failed)
            }
        }
    }

    /// Returns the topic's slot, or `nil` unless the local replica has applied the lookup's read
    /// index.
    private func slot(for lookup: MessageLookup) -> GroupSlot? {
        guard let slot = groups.slotOfGroup[lookup.group], let index = lookup.index,
            groups[slot].raft != nil, groups[slot].canRead(at: index)
        else { return nil }
        return slot
    }

    private func timeoutText(_ lookup: MessageLookup) -> String {
        if lookup.reading != nil { return Self.unreadableText }
        guard let slot = slot(for: lookup) else {
            return
                "This node's replica of the topic is behind or being repaired. Use another node."
        }
        return
            "The subject index of topic \(groups[slot].configuration.name) is still loading."
            + " Try again in a moment."
    }

    // MARK: - Resolving a query

    /// Resolves a query against the applied state.
    ///
    /// A query by time needs a scan instead.
    private func resolve(_ id: UInt64, _ query: MessageQuery, _ slot: GroupSlot) -> Resolution {
        switch query {
        case .at(let sequence):
            let text = missingText(of: sequence, slot)
            return text.map { .ended(.failed(.noMessage, $0)) } ?? .at(sequence)
        case .since: return .pending
        case .removed(let from): return .ended(.message(removedRunsJSON(from: from, slot)))
        case .last(let subject): return search(id, .newest, of: subject, from: .zero, slot)
        case .next(let subject, let from): return search(id, .oldest, of: subject, from: from, slot)
        }
    }

    /// Starts or continues the search for a subject's message.
    private func search(
        _ id: UInt64,
        _ goal: MessageSearch.Goal,
        of subject: String,
        from start: Sequence,
        _ slot: GroupSlot
    ) -> Resolution {
        var hasMoved = false
        defer {
            // One topic must not keep all places for long.
            if lookups.count - findCount <= Self.lookupsMax / 2 {
                groups.withTopic(slot) {
                    lookups[id]?.deadline.update(hasMoved: hasMoved, in: $0, now: shard.now)
                }
            }
        }
        if let resolution = requireIndex(slot) { return resolution }
        if let found = lookups[id]?.found, !groups[slot].topic.isRemoved(found) {
            return .at(found)
        }
        let begun = lookups[id]?.search.take()
        let walk = SubjectWalk(pattern: Array(subject.utf8))
        var search = begun ?? MessageSearch(goal, walks: [walk], in: start..<Sequence(.max))
        let cost = groups.withTopic(slot) { search.advance(in: $0, most: Self.searchSteps) }
        shard.work.charge(steps: cost)
        guard search.isDone else {
            hasMoved = cost > 0
            lookups[id]?.search = search
            let read = search.pendingRead
            read?.onEnd = { [unowned self, weak read] in
                if read?.answer != nil { advance(id) }
            }
            if read == nil { shard.requestSweep() }
            return .pending
        }
        let found = search.popFirst()
        if begun != nil { lookups[id]?.found = found }
        if let found { return .at(found) }
        let name = groups[slot].configuration.name
        return .ended(.failed(.noMessage, "Topic \(name) has no matching message on this subject."))
    }

    /// Returns why the topic does not contain a message, or `nil` if it does.
    private func missingText(of sequence: Sequence, _ slot: GroupSlot) -> String? {
        let (next, isRemoved): (Sequence, Bool) = groups.withTopic(slot) {
            ($0.appliedNextSequence, $0.isRemoved(sequence))
        }
        guard sequence >= next || isRemoved else { return nil }
        let start = "Message \(sequence) of topic \(groups[slot].configuration.name)"
        return sequence >= next
            ? "\(start) does not exist yet. The next sequence is \(next)."
            : "\(start) has expired or was removed."
    }

    /// Requests the subject index if necessary, and returns `nil` if the index is ready.
    private func requireIndex(_ slot: GroupSlot) -> Resolution? {
        guard !groups[slot].configuration.isRestoring else {
            let text =
                "Topic \(groups[slot].configuration.name) is being restored. Look up the"
                + " message by sequence, or wait for the restore to finish."
            return .ended(.failed(.restoring, text))
        }
        if groups[slot].topic.isIndexComplete { return nil }
        groups.askForIndex(slot)
        return .pending
    }

    /// Lists the ranges of messages that were removed from the middle of the topic.
    ///
    /// The field `removed` has pairs of a first and a last sequence. If the list is truncated,
    /// `next` is the sequence at which to continue.
    private func removedRunsJSON(from start: Sequence, _ slot: GroupSlot) -> [UInt8] {
        let runs = groups[slot].topic.contents.removedRuns(from: start, most: Self.removedRunsMax)
        let pairs = runs.map { "[\($0.lowerBound),\($0.upperBound.previous)]" }
        let more =
            runs.count == Self.removedRunsMax ? runs.last.map { ",\"next\":\($0.upperBound)" } : nil
        return Array("{\"removed\":[\(pairs.joined(separator: ","))]\(more ?? "")}".utf8)
    }

    // MARK: - Reading a message

    /// Handles the end of a disk read.
    ///
    /// The query is resolved again, because the message may have been deleted or superseded.
    private func finishRead(_ id: UInt64, _ outcome: MessageCache.Outcome) {
        guard let lookup = lookups[id], let sequence = lookup.reading else { return }
        if case .failed(isOwn: true) = outcome, let text = diskReads.archiveFailure {
            return finish(id, .failed(.storage, text))
        }
        lookups[id]?.reading = nil
        guard let slot = slot(for: lookup), case .at(sequence) = resolve(id, lookup.query, slot)
        else { return advance(id) }
        switch outcome {
        case .loaded(let cursor): deliver(id, sequence, cursor, slot)
        case .failed(isOwn: true): finish(id, .failed(.storage, Self.unreadableText))
        case .missed, .failed(isOwn: false): advance(id)
        }
    }

    private func deliver(
        _ id: UInt64,
        _ sequence: Sequence,
        _ found: MessageCursor,
        _ slot: GroupSlot
    ) {
        guard let cursor = found.moved(to: sequence) else {
            return finish(id, .failed(.storage, Self.unreadableText))
        }
        if case .component(let completion) = lookups[id]?.requester {
            lookups[id] = nil
            findCount -= 1
            return completion(.found(cursor, sequence))
        }
        var json: [UInt8]?
        var isHidden = false
        cursor.withMessage(of: slot, in: groups) { message in
            // A search by subject is not judged by the real subject of a redriven copy.
            isHidden = RedrivenCopy.isCopy(message.body) && lookups[id]?.query.subject != nil
            var writer = JSONWriter()
            writer.object(message, subject: groups[slot].configuration.defaultSubject)
            json = writer.bytes
        }
        guard !isHidden else {
            let text = "Message \(sequence) is a dead letter that was sent back to one consumer."
            return finish(id, .failed(.noMessage, text))
        }
        finish(id, json.map { .message($0) } ?? .failed(.storage, Self.unreadableText))
    }

    // MARK: - Searching by time

    /// Continues the search for the first message at or after `start`.
    private func scan(_ id: UInt64, since start: Timestamp, _ slot: GroupSlot) {
        for _ in 0..<Self.chunksPerScan {
            guard let lookup = lookups[id] else { return }
            let next = lookup.next.map { groups[slot].topic.firstKept(from: $0) }
            switch next.map({ groups.locate(of: $0, slot, byteBudget: 64 << 10) })
                ?? locate(at: start, slot)
            {
            case .chunk(let chunk):
                if deliverFirst(for: id, since: start, in: [chunk], slot) { return }
            case .plan(let plan):
                lookups[id]?.reading = Sequence(.max)
                diskReads.read(plan) { [unowned self] in finishScanRead(id, since: start, $0 ?? [])
                }
                return
            case .gap(let next): lookups[id]?.next = next
            case .end:
                let name = groups[slot].configuration.name
                let text = "Topic \(name) has no message at or after \(start.rfc3339)."
                return finish(id, .failed(.noMessage, text))
            }
        }
        shard.requestSweep()
    }

    private func finishScanRead(_ id: UInt64, since start: Timestamp, _ chunks: [Chunk]) {
        if let text = diskReads.archiveFailure { return finish(id, .failed(.storage, text)) }
        lookups[id]?.reading = nil
        guard let lookup = lookups[id], let slot = slot(for: lookup) else { return }
        guard !chunks.isEmpty else { return finish(id, .failed(.storage, Self.unreadableText)) }
        if !deliverFirst(for: id, since: start, in: chunks, slot) { scan(id, since: start, slot) }
    }

    /// Delivers the first live message at or after `start`, and returns whether `chunks` contained
    /// one.
    private func deliverFirst(
        for id: UInt64,
        since start: Timestamp,
        in chunks: [Chunk],
        _ slot: GroupSlot
    ) -> Bool {
        for chunk in chunks where chunk.header.index <= groups[slot].applied {
            var found: Sequence?
            groups.contents(slot).forEachRetained(in: chunk, since: start) { message in
                found = message.sequence
                return false
            }
            if let found {
                deliver(id, found, MessageCursor(chunk), slot)
                return true
            }
            lookups[id]?.next = chunk.header.nextSequence
        }
        return false
    }

    /// Finds the chunk at which the search for a time starts.
    private func locate(at start: Timestamp, _ slot: GroupSlot) -> SequenceLocation {
        if let plan = groups.archivePlan(since: start, slot) { return .plan(plan) }
        if let next = groups[slot].topic.relocations.start(since: start) { return .gap(next: next) }
        let id = groups[slot].id
        switch log.groups.index(id, at: start, byteBudget: 1) {
        case .memory(let index):
            guard index <= groups[slot].applied, let chunk = log.groups.chunk(id, at: index) else {
                return .end
            }
            return .chunk(chunk)
        case .segment(let plan): return .plan(plan)
        case .belowStart(let first): return .gap(next: first)
        case .beyondEnd: return .end
        }
    }

    private func hasPlace(isCommand: Bool, in account: AccountName) -> Bool {
        shard.tenancy.admitsPlace(
            own: lookups.values.count { $0.account == account && $0.isCommand == isCommand },
            used: isCommand ? lookups.count - findCount : findCount,
            limit: isCommand ? Self.lookupsMax : Self.findsMax,
            in: account
        )
    }

    // MARK: - Metrics

    var queueLimits: [QueueLimit] {
        [
            QueueLimit("message lookups", lookups.count - findCount, limit: Self.lookupsMax),
            QueueLimit("message lookups for streams", findCount, limit: Self.findsMax),
        ]
    }

    var metrics: [Metric] {
        [
            .counter("wiber_message_reads_total", "Single-message lookups.", lookupCount),
            .gauge(
                "wiber_message_reads_open",
                "Single-message lookups in progress.",
                lookups.count
            ),
        ]
    }
}
