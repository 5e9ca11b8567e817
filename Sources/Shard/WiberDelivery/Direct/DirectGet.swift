import WiberBase
import WiberBroker
import WiberConsumer
import WiberJetStream
import WiberPeerProtocol
import WiberReplica
import WiberShardContext
import WiberSubject
import WiberTopic

/// One direct get: finds its messages, reads them, and sends them as fast as the client takes them.
final class DirectGet: Routine {
    private unowned let service: DirectGets
    private let context: DeliveryContext
    private let groups: GroupTable
    private let group: GroupID
    private let output: AccountOutput
    private let request: DirectGetRequest
    private let reply: [UInt8]
    /// `nil` until a search takes more than one step.
    private var hasClientLeft: (() -> Bool)?
    /// The request as the client sent it, in case it must go on to the leader.
    private let original: (subject: [UInt8], payload: [UInt8])

    /// The time that a request may go without progress.
    private static let timeout = Instant.Span.seconds(5)
    /// The bytes that one run may send, because Raft shares the connections between nodes.
    private static let runBytes = 256 << 10
    /// The size up to which a single message is sent without a look at the connection, in bytes.
    private static let smallBytes = 4 << 10
    /// The number of steps that a search takes in one run.
    private static let searchSteps = 2_048
    /// The same for `multi_last`, which must see 4,096 subjects at one moment.
    private static let snapshotSteps = 10 * 4_096

    private enum Stage {
        case new
        /// Another component is looking for the first message at or after the request's time.
        case findingTime
        /// The request's time, if it has one, is known to stand for this sequence.
        case located(Sequence)
        case searching
        case sending
        case finished
    }

    private var stage = Stage.new
    /// The read index, which the replica must still have applied whenever the request runs.
    private var index = LogIndex.zero
    private var deadline = Instant.distantFuture
    /// The time until which reads of the index files count as progress.
    private var searchEnd = Instant.zero
    /// The search for a request by subject.
    private var search: MessageSearch?
    /// A search for `multi_last` that starts again if the first, short run does not finish it.
    private var unstarted: MessageSearch?
    /// The pattern of a batch, and the sequence before which `search` has all its matches.
    ///
    /// The search `isInherited` if an earlier request has made it.
    private var listing: (pattern: SubjectPattern, end: Sequence, isInherited: Bool)?
    /// The sequences that the search covers, or without one those that are left to send.
    private var range = Sequence.zero..<Sequence.zero
    /// The next message, and whether the request has already waited for it to be read.
    private var current: (sequence: Sequence, wasAwaited: Bool)?
    private var position = DirectGetStatus.BatchPosition(pending: 0)
    private var sent = (messages: UInt64(0), bytes: UInt64(0))
    private var chargedBytes = 0

    init(
        _ request: DirectGetRequest,
        _ message: NATSPublish,
        reply: [UInt8],
        group: Group,
        in service: DirectGets
    ) {
        self.service = service
        self.request = request
        self.reply = reply
        self.group = group.id
        output = service.context.output[group.account]
        context = service.context
        groups = context.lower.replicas.groups
        original = (Array(message.subject), Array(message.payload))
        super.init()
        owner = group.account
    }

    /// Starts the request, or passes it to the leader if this replica cannot answer it now.
    func start(after result: ReadIndexResult) {
        guard let slot = groups.slotOfGroup[group] else { return finish(.unavailable) }
        let isLeader = groups[slot].isLeader
        guard case .applied(let confirmed) = result else {
            return isLeader ? finish(.unavailable) : forward(slot)
        }
        if !isLeader, request.needsIndex, !groups.withTopic(slot, { $0.isIndexComplete }) {
            return forward(slot)
        }
        service.answeredCount += 1
        (index, deadline) = (confirmed, context.shard.now + Self.timeout)
        searchEnd = context.shard.now + IndexDeadline.readTimeMax
        context.scheduler.charge(bytes: 256)
        run()
    }

    override func run() {
        guard let slot = groups.slotOfGroup[group], groups[slot].raft != nil,
            groups[slot].canRead(at: index), !groups.withSettings(slot, { $0.isRestoring }),
            context.shard.now < deadline
        else { return finish(.unavailable) }
        if case .new = stage { locate(slot) }
        if case .located(let sequence) = stage { select(at: sequence, slot) }
        if case .searching = stage { advanceSearch(slot) }
        if case .sending = stage { send(slot) }
        context.scheduler.wake(self, by: deadline)
    }

    /// Updates the memory that is charged for the request, or returns `false` if there is none.
    func charge() -> Bool {
        let bytes =
            640 + reply.count + 2 * original.subject.count + patternBytes + (search?.byteCount ?? 0)
        guard service.reserve(bytes - chargedBytes, for: owner) else { return false }
        chargedBytes = bytes
        return true
    }

    /// The memory for the parsed request, in which two bytes can become a node of a trie.
    private var patternBytes: Int { (request.isLastOfEach ? 64 : 24) * original.payload.count }

    /// Ends the request, with a status unless the last reply has been sent.
    func finish(_ status: DirectGetStatus?) {
        if let status { output.send(headers: status.headers, to: reply) }
        _ = service.reserve(-chargedBytes, for: owner)
        (stage, search, unstarted, chargedBytes) = (.finished, nil, nil, 0)
        context.scheduler.cancel(self)
    }

    private func forward(_ slot: GroupSlot) {
        finish(nil)
        original.subject.withUnsafeBytes { subject in
            original.payload.withUnsafeBytes { payload in
                reply.withUnsafeBytes { reply in
                    let message = NATSPublish(subject: subject, reply: reply, payload: payload)
                    context.lower.broker.publisher.enqueue(request: LeaderRequest(message), slot)
                }
            }
        }
    }

    // MARK: Finding the messages

    private func locate(_ slot: GroupSlot) {
        guard let time = request.time else {
            stage = .located(.zero)
            return
        }
        stage = .findingTime
        let end = groups.withTopic(slot) { $0.appliedNextSequence }
        context.lower.broker.messages.find(.since(time), slot) { [weak self] result in
            guard let self, case .findingTime = stage else { return }
            switch result {
            case .found(_, let sequence): stage = .located(sequence)
            case .missing: stage = .located(end)
            case .failed: return finish(.unavailable)
            }
            context.scheduler.wake(self)
        }
    }

    /// Decides what to send, where `located` is the sequence for the request's time.
    private func select(at located: Sequence, _ slot: GroupSlot) {
        let end = groups.withTopic(slot) { $0.appliedNextSequence }
        let everything = Sequence.zero..<Sequence(.max)
        switch request.selection {
        case .at(let sequence): range = min(sequence, end)..<min(min(sequence, end).next, end)
        case .last(let pattern): return beginSearch(.newest, [pattern], in: everything)
        case .next(let pattern, let from):
            let start = min(from.sequence ?? located, end)
            range = start..<end
            guard let pattern else { break }
            guard request.batch == nil else { return beginListing(pattern, from: start, slot) }
            return beginSearch(.oldest, [pattern], in: start..<everything.upperBound)
        case .lastOfEach(let patterns, _, let upTo):
            guard let upTo else { return beginSearch(.newestOfEach, patterns, in: everything) }
            guard upTo.sequence ?? .zero < end else { return finish(.noResults) }
            return beginSearch(
                .newestOfEach,
                patterns,
                in: .zero..<(upTo.sequence?.next ?? located)
            )
        }
        if request.batch != nil {
            let blocks = groups.withTopic(slot) { $0.removalByteCount } / 512
            context.scheduler.charge(steps: blocks)
            position.pending = groups.withTopic(slot) {
                $0.liveCount(from: range.lowerBound, to: range.upperBound)
            }
        }
        stage = .sending
    }

    /// Continues with the results of the batch that has ended before `start`, or else searches.
    private func beginListing(_ pattern: SubjectPattern, from start: Sequence, _ slot: GroupSlot) {
        let key = BatchRemainders.Key(group: group, pattern: pattern.bytes, start: start)
        guard let remainder = service.remainders.take(key) else {
            listing = (pattern, groups.withTopic(slot) { $0.appliedNextSequence }, false)
            return beginSearch(.all, [pattern], in: start..<Sequence(.max))
        }
        listing = (pattern, remainder.end, true)
        search = remainder.search
        stage = .searching
    }

    private func beginSearch(
        _ goal: MessageSearch.Goal,
        _ patterns: [SubjectPattern],
        in range: Range<Sequence>
    ) {
        let walks = SubjectWalk.covering(patterns.map(\.bytes), seed: groups.subjectBudget.seed)
        context.scheduler.charge(bytes: patternBytes)
        search =
            request.isLastOfEach
            ? MessageSearch(snapshotOf: walks, in: range)
            : MessageSearch(goal, walks: walks, in: range)
        if request.isLastOfEach { unstarted = search }
        (self.range, stage) = (range, .searching)
    }

    private func advanceSearch(_ slot: GroupSlot) {
        let most = request.isLastOfEach && unstarted == nil ? Self.snapshotSteps : Self.searchSteps
        let cost = groups.withTopic(slot) { search?.advance(in: $0, most: most) } ?? 0
        let read = search?.pendingRead
        if cost > 0, let fresh = unstarted.take(), search?.isDone == false, read == nil {
            search = fresh
        }
        context.scheduler.charge(steps: cost)
        let count = search?.count ?? 0
        guard charge() else { return finish(.tooManyRequests) }
        if request.isLastOfEach, count > DirectGetRequest.subjectsMax {
            return finish(.tooManyResults)
        }
        guard search?.isDone == true else {
            hasClientLeft = hasClientLeft ?? output.departureCheck(for: reply)
            guard hasClientLeft?() != true else { return finish(nil) }
            if let read { return wait(for: read) }
            return cost > 0 ? context.scheduler.requeue(self) : awaitIndex(slot)
        }
        guard count > 0 || sent.messages > 0 else {
            return finish(request.isLastOfEach ? .noResults : .messageNotFound)
        }
        position.pending = UInt64(count)
        range = range.clamped(to: .zero..<groups.withTopic(slot) { $0.appliedNextSequence })
        stage = .sending
    }

    private func wait(for read: IndexRead) {
        read.onEnd = { [weak self] in
            guard let self else { return }
            if context.shard.now < searchEnd { deadline = context.shard.now + Self.timeout }
            context.scheduler.wake(self)
        }
    }

    private func awaitIndex(_ slot: GroupSlot) {
        groups.askForIndex(slot)
        context.shard.requestSweep()
        context.scheduler.wake(self, by: context.shard.now + .milliseconds(20))
    }

    /// Takes the sequence of the next message to send.
    private func takeNext(_ slot: GroupSlot) -> Sequence? {
        guard search != nil else {
            let next = groups.withTopic(slot) { $0.firstKept(from: range.lowerBound) }
            guard next < range.upperBound else { return nil }
            range = next.next..<range.upperBound
            return next
        }
        guard case .lastOfEach(_, let first, _) = request.selection else {
            return search?.popFirst()
        }
        while let next = search?.popFirst() {
            if next >= first { return next }
            context.scheduler.charge(steps: 1)
            position.pending -= 1
        }
        return nil
    }

    // MARK: Sending

    private func send(_ slot: GroupSlot) {
        var budget = Self.runBytes
        defer { context.scheduler.charge(bytes: Self.runBytes - budget) }
        var cursor: MessageCursor?
        while sent.messages < request.batch ?? 1, sent.bytes < request.bytesMax {
            guard budget > 0 else { return context.scheduler.yield(self) }
            guard let (sequence, wasAwaited) = current ?? takeNext(slot).map({ ($0, false) }) else {
                let isEmpty = sent.messages == 0 && !request.isLastOfEach
                return isEmpty ? finish(.messageNotFound) : finishReplies()
            }
            budget -= 64
            if current == nil, let listing, listing.isInherited {
                // Only a new search can tell which message is the last, or follows the old end.
                guard sequence < listing.end, search?.count != 0 else {
                    beginListing(listing.pattern, from: min(sequence, listing.end), slot)
                    return context.scheduler.yield(self)
                }
                guard !groups.withTopic(slot, { $0.isRemoved(sequence) }) else {
                    position.pending -= min(1, position.pending)
                    continue
                }
            }
            current = (sequence, wasAwaited)
            if cursor?.contains(sequence) != true {
                let isDense = search == nil && min(request.batch ?? 1, position.pending) > 64
                cursor = context.cache.cursor(at: sequence, slot, readsAhead: isDense, for: self)
            }
            cursor?.move(to: sequence)
            var size: Int?
            if cursor?.withMessage(of: slot, in: groups, { size = send($0, slot) }) == true {
                guard let size else { return }
                (current, budget) = (nil, budget - size)
            } else if wasAwaited || cursor != nil,
                groups.withTopic(slot, { $0.isRemoved(sequence) })
            {
                guard skipDeleted() else { return }
            } else {
                current = (sequence, true)
                return cursor == nil ? prefetch(slot) : context.cache.retryLater(self)
            }
        }
        finishReplies()
    }

    /// Starts the reads for the next results of a batch, unless they are too many to copy.
    private func prefetch(_ slot: GroupSlot) {
        guard let batch = request.batch, var rest = search, rest.count <= Self.searchSteps else {
            return
        }
        context.cache.prefetch(slot) { most in
            (1..<min(UInt64(most), batch - sent.messages)).compactMap { _ in rest.popFirst() }
        }
    }

    /// Handles a message that was deleted before it could be read, and returns whether to go on.
    ///
    /// A deleted message that can still be read is sent, because it was current after the read
    /// index. Otherwise frequent updates of a key could starve its readers.
    private func skipDeleted() -> Bool {
        current = nil
        if sent.messages == 0 {
            (stage, search) = (.new, nil)
            context.scheduler.yield(self)
            return false
        }
        guard !request.isLastOfEach else {
            finish(.messageNotFound)
            return false
        }
        position.pending -= min(1, position.pending)
        return true
    }

    private func finishReplies() {
        guard request.batch != nil else { return finish(nil) }
        if let listing, let search, sent.messages > 0 {
            let start = position.previous.next
            let key = BatchRemainders.Key(
                group: group,
                pattern: listing.pattern.bytes,
                start: start
            )
            service.remainders.keep(.init(key: key, search: search, end: listing.end))
        }
        finish(.endOfBatch(position, upTo: request.isLastOfEach ? range.upperBound.previous : nil))
    }

    /// Skips a message that is for one consumer, or returns `nil` if the search must be repeated.
    private func skipCopy(at sequence: Sequence) -> Int? {
        position.pending -= min(1, position.pending)
        switch request.selection {
        case .last(let pattern): beginSearch(.newest, [pattern], in: .zero..<sequence)
        case .next(let pattern?, _) where request.batch == nil:
            beginSearch(.oldest, [pattern], in: sequence.next..<Sequence(.max))
        case _: return 0
        }
        current = nil
        context.scheduler.yield(self)
        return nil
    }

    /// Sends a message and returns its size in bytes, or returns `nil` if the client cannot take it.
    private func send(_ message: Message, _ slot: GroupSlot) -> Int? {
        if RedrivenCopy.isCopy(message.body) { return skipCopy(at: message.sequence) }
        if request.batch != nil || message.length > Self.smallBytes,
            !isClientReady(for: message.length)
        {
            return nil
        }
        let body = message.body
        position.pending -= min(1, position.pending)
        service.headers.removeAll(keepingCapacity: true)
        let size = groups[slot].ownSubject.withUnsafeBytes { ownSubject in
            let subject = body.subject ?? ownSubject
            if !request.omitsHeaders {
                message.appendDirectHeaders(
                    stream: groups.withSettings(slot) { $0.name },
                    subject: subject,
                    position: request.batch == nil ? nil : position,
                    to: &service.headers
                )
            }
            return subject.count + (body.headers?.count ?? 0) + body.payload.count
        }
        let headers = service.headers
        headers.withUnsafeBytes { headers in
            reply.withUnsafeBytes { reply in
                var outgoing = NATSPublish(subject: reply, payload: body.payload)
                if !request.omitsHeaders { outgoing.headers = headers }
                output.send(outgoing, to: reply)
            }
        }
        position.previous = message.sequence
        sent = (sent.messages + 1, sent.bytes + UInt64(size))
        deadline = context.shard.now + Self.timeout
        return size + headers.count
    }

    /// Returns whether the client can take a message, and otherwise waits for it or gives it up.
    private func isClientReady(for length: Int) -> Bool {
        switch output.reach(of: reply) {
        case .open where context.output.hasSpace(for: length): return true
        case .none: finish(nil)
        case .open, .congested:
            context.scheduler.waitUntilWritable(self)
            // A connection that is full only for this turn causes no event.
            let waited = (context.shard.now + Self.timeout).since(deadline)
            context.scheduler.wake(self, by: context.shard.now + max(waited, .milliseconds(1)))
        }
        return false
    }
}

extension DirectGetRequest {
    fileprivate var isLastOfEach: Bool { if case .lastOfEach = selection { true } else { false } }

    /// Whether the request selects messages by subject.
    fileprivate var needsIndex: Bool {
        switch selection {
        case .at, .next(nil, _): false
        case .last, .next, .lastOfEach: true
        }
    }

    /// The time at which the messages start or end.
    fileprivate var time: Timestamp? {
        switch selection {
        case .next(_, .time(let time)), .lastOfEach(_, _, .time(let time)?): time
        case .at, .last, .next, .lastOfEach: nil
        }
    }
}

extension DirectGetRequest.Position {
    fileprivate var sequence: Sequence? {
        if case .sequence(let value) = self { value } else { nil }
    }
}
