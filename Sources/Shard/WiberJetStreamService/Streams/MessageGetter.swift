import WiberBase
import WiberBroker
import WiberJetStream
import WiberPeerProtocol
import WiberReplica
import WiberShardContext
import WiberTopic

/// Answers `STREAM.MSG.GET` on the leader.
final class MessageGetter {
    private struct Lookup {
        let request: APIRequest
        let group: GroupID
        let query: MessageGetRequest
        /// The number of times that the message was deleted between the search and the read.
        var misses = 0
        /// The sequence before which a search ends.
        var end: Sequence = Sequence(.max)
        /// The time at which the lookup stops waiting for its turn.
        let deadline: Instant
    }

    /// A lookup that has found a large message, and waits for its turn without keeping it in memory.
    private struct Waiting {
        let lookup: Lookup
        let sequence: Sequence
        let length: Int
    }

    private static let waitingMax = 256
    private static let waitMax = Instant.Span.seconds(10)
    private static let missesMax = 8
    /// The length of the longest subject that a client can publish to, in bytes.
    private static let subjectLengthMax = 4_096

    private let shard: ShardContext
    private let groups: GroupTable
    private let messages: MessageReader
    private let responder: Responder
    private let scans: SubjectScans

    private var waiting: [Waiting] = []
    /// Whether the message of a lookup that has waited is being read again.
    private var isRereading = false

    init(_ lower: JetStreamDependencies, _ responder: Responder, _ scans: SubjectScans) {
        shard = lower.shard
        groups = lower.replicas.groups
        messages = lower.broker.messages
        self.responder = responder
        self.scans = scans
    }

    func get(_ request: APIRequest, _ query: MessageGetRequest, _ slot: GroupSlot) throws(APIError)
    {
        guard query.lastSubject.utf8.count + query.nextSubject.utf8.count <= Self.subjectLengthMax
        else { throw .messageNotFound }
        let deadline = shard.now + Self.waitMax
        let lookup = Lookup(
            request: request,
            group: groups[slot].id,
            query: query,
            deadline: deadline
        )
        if let time = query.startTime {
            find(.since(time), lookup, slot) { [unowned self] cursor, sequence, slot in
                guard !query.nextSubject.isEmpty else {
                    return respond(lookup, cursor, sequence, slot)
                }
                search(lookup, from: sequence, slot)
            }
        } else if query.lastSubject.isEmpty, query.nextSubject.isEmpty {
            find(.at(Sequence(query.sequence)), lookup, slot) { [unowned self] in
                respond(lookup, $0, $1, $2)
            }
        } else {
            search(lookup, from: Sequence(query.sequence), slot)
        }
    }

    /// Whether a lookup waits for the next sweep.
    var isBusy: Bool { !waiting.isEmpty }

    /// Refuses the lookups that have waited too long, and continues the first that may be answered.
    func sweep() {
        while let index = waiting.firstIndex(where: { $0.lookup.deadline <= shard.now }) {
            refuse(waiting.remove(at: index))
        }
        guard !isRereading,
            let index = waiting.firstIndex(where: {
                responder.mayRespond(to: $0.lookup.request, length: $0.length)
            })
        else { return }
        let next = waiting.remove(at: index)
        guard let slot = groups.slotOfGroup[next.lookup.group] else {
            return responder.fail(next.lookup.request, .streamNotFound)
        }
        isRereading = true
        messages.find(.at(next.sequence), slot) { [unowned self] result in
            isRereading = false
            receive(result, next.lookup) { respond(next.lookup, $0, $1, $2) }
        }
    }

    /// Finds the oldest or newest message from `start` on whose subject matches, and reads it.
    private func search(_ lookup: Lookup, from start: Sequence, _ slot: GroupSlot) {
        let isLast = lookup.query.nextSubject.isEmpty
        if lookup.query.nextSubject == ">" {
            // Remote mirrors send this for each message, so it must not scan the subjects.
            let (next, end) = groups.withTopic(slot) {
                ($0.firstKept(from: min(start, $0.appliedNextSequence)), $0.appliedNextSequence)
            }
            guard next < end else { return responder.fail(lookup.request, .messageNotFound) }
            return read(next, lookup, searchedFrom: start, slot)
        }
        let subject = isLast ? lookup.query.lastSubject : lookup.query.nextSubject
        let goal: MessageSearch.Goal = isLast ? .newest : .oldest
        let range: Range<Sequence> = min(start, lookup.end)..<lookup.end
        scans.find(goal, SubjectPattern(subject), in: range, slot, for: lookup.request.reply) {
            [unowned self] result, best in
            switch (result, best) {
            case (.failure(let error), _): responder.fail(lookup.request, error)
            case (.success, nil): responder.fail(lookup.request, .messageNotFound)
            case (.success(let slot), let best?): read(best, lookup, searchedFrom: start, slot)
            }
        }
    }

    /// Reads the result of a search, and searches again if that message has been deleted since.
    private func read(
        _ sequence: Sequence,
        _ lookup: Lookup,
        searchedFrom start: Sequence,
        _ slot: GroupSlot
    ) {
        messages.find(.at(sequence), slot) { [unowned self] result in
            guard let slot = groups.slotOfGroup[lookup.group] else {
                return responder.fail(lookup.request, .streamNotFound)
            }
            switch result {
            case .found(let cursor, _): respond(lookup, cursor, sequence, slot)
            case .missing where lookup.misses < Self.missesMax:
                var lookup = lookup
                lookup.misses += 1
                search(lookup, from: start, slot)
            case .missing, .failed: responder.fail(lookup.request, .unavailable)
            }
        }
    }

    /// Calls `found` with the message's cursor and sequence and the topic's slot, or fails the lookup.
    private func find(
        _ query: MessageQuery,
        _ lookup: Lookup,
        _ slot: GroupSlot,
        found: @escaping (MessageCursor, Sequence, GroupSlot) -> Void
    ) {
        messages.find(query, slot) { [unowned self] in receive($0, lookup, found: found) }
    }

    private func receive(
        _ result: MessageLookupResult,
        _ lookup: Lookup,
        found: (MessageCursor, Sequence, GroupSlot) -> Void
    ) {
        switch (result, groups.slotOfGroup[lookup.group]) {
        case (_, nil): responder.fail(lookup.request, .streamNotFound)
        case (.found(let cursor, let sequence), let slot?): found(cursor, sequence, slot)
        case (.missing, _): responder.fail(lookup.request, .messageNotFound)
        case (.failed, _): responder.fail(lookup.request, .unavailable)
        }
    }

    private func respond(
        _ lookup: Lookup,
        _ cursor: MessageCursor,
        _ sequence: Sequence,
        _ slot: GroupSlot
    ) {
        var (isFound, isCopy) = (false, false)
        cursor.withMessage(of: slot, in: groups) { message in
            isCopy = RedrivenCopy.isCopy(message.body)
            if isCopy { return }
            var message = message
            if lookup.query.omitsHeaders { message.body.headers = nil }
            isFound = true
            guard responder.mayRespond(to: lookup.request, length: message.length) else {
                return wait(Waiting(lookup: lookup, sequence: sequence, length: message.length))
            }
            responder.respond(to: lookup.request, length: message.length) { json in
                StreamResponse.write(message, ownSubject: groups[slot].ownSubject, into: &json)
            }
        }
        if isCopy, !lookup.query.nextSubject.isEmpty {
            return search(lookup, from: sequence.next, slot)
        }
        if isCopy, !lookup.query.lastSubject.isEmpty {
            var lookup: Lookup = lookup
            lookup.end = sequence
            return search(lookup, from: .zero, slot)
        }
        if !isFound { responder.fail(lookup.request, .messageNotFound) }
    }

    private func wait(_ entry: Waiting) {
        if waiting.count < Self.waitingMax { waiting.append(entry) } else { refuse(entry) }
    }

    private func refuse(_ entry: Waiting) {
        if !responder.hasSpace(for: entry.length) { shard.budgets.noteRefusal(by: .clientMemory) }
        responder.fail(entry.lookup.request, .tooManyRequests)
    }
}
