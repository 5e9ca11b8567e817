import WiberAppProtocol
import WiberBase
import WiberCluster
import WiberCopies
import WiberFrontend
import WiberPeerProtocol
import WiberReplica
import WiberShardContext
import WiberSubject

/// Reads one topic from its leader for all event streams of this node.
///
/// One read waits at the topic's end. A few others start at the positions of streams that are
/// behind. Each page is offered to every stream and then dropped, so a slow client holds no memory
/// here, and streams at nearby positions share their reads.
final class TopicFeed {
    private enum Arrival {
        /// The leader has stated the topic's end, after these streams had asked.
        case end(Sequence, for: [EventStream])
        case page(Page)
    }

    /// The reads of streams that are behind, which keep a slow archive from blocking the others.
    private static let catchUpReadsMax = 3
    private static let retryPause = Instant.Span.milliseconds(100)

    let group: GroupID
    private let context: AppContext
    private let account: AccountName
    private let name: [UInt8]
    private let topicID: UInt64

    private var opening: [EventStream] = []
    private var streams: [EventStream] = []
    private var selections: Selections
    /// The highest sequence that the leader has stated as the topic's next one.
    private var end = Sequence.zero
    private var arrivals = RingBuffer<Arrival>()
    /// The number of streams that have been offered the first of the arrivals.
    private var servedCount = 0
    /// The first sequence of each read in progress, where zero asks for the topic's end.
    private var reads: Set<Sequence> = []
    private var waitingRead: Sequence?
    /// The index of the stream from which the search for those that are behind goes on.
    private var nextLagging = 0
    /// The times before which no read starts after a failure, at the topic's end and behind it.
    private var pausedUntil = (end: Instant.zero, catchUp: Instant.zero)
    private var wakeUps = (isQueued: false, isTimed: false, awaitsTransit: false)

    init(_ slot: GroupSlot, _ context: AppContext) {
        self.context = context
        let topic = context.groups[slot]
        (group, account, name) = (topic.id, topic.account, topic.nameBytes)
        topicID = context.meta.identity(of: group).high
        selections = Selections(seed: context.shard.random.next())
    }

    /// Whether a failover has renamed the topic, or lets it use sequences again
    /// (docs/design/standby.md#roles-and-epochs).
    var isOutdated: Bool {
        guard let slot = context.groups.slotOfGroup[group],
            case let id = context.meta.identity(of: group).high, id != 0
        else { return false }
        return context.groups[slot].nameBytes != name || id != topicID
    }

    var hasStreams: Bool { streams.contains { !$0.isOver } }
    var streamCount: Int { streams.count { !$0.isOver } }

    func add(_ stream: EventStream) {
        opening.append(stream)
        wake()
    }

    func wake() {
        guard !wakeUps.isQueued else { return }
        wakeUps.isQueued = true
        context.steps.add(for: account) { [self] in
            wakeUps.isQueued = false
            advance()
        }
    }

    /// Continues after a pause, or when an earlier pause ends.
    func wake(after pause: Instant.Span) {
        guard !wakeUps.isTimed else { return }
        wakeUps.isTimed = true
        context.steps.add(after: pause, for: account) { [self] in
            wakeUps.isTimed = false
            wake()
        }
    }

    /// Continues when the I/O threads have caught up.
    private func awaitTransit() {
        guard !wakeUps.awaitsTransit else { return }
        wakeUps.awaitsTransit = true
        context.sessions.clientMemory.awaitTransit { [weak self] in
            self?.wakeUps.awaitsTransit = false
            self?.wake()
        }
    }

    private func advance() {
        if isOutdated {
            var ended = opening + streams
            while let arrival = arrivals.popFirst() {
                if case .end(_, let waiting) = arrival { ended += waiting }
            }
            servedCount = 0
            let text = "A failover has replaced the topic. Connect again."
            for stream in ended { stream.fail(.unavailable(text)) }
        }
        guard distribute() else { return }
        // A saved topic has given its name to another one.
        let slot = context.groups.slotOfGroup[group].flatMap {
            context.groups[$0].nameBytes == name ? $0 : nil
        }
        if slot == nil { for stream in opening + streams { stream.fail(.noTopic(name)) } }
        context.shard.work.charge(steps: streams.count / 4)
        for stream in streams where stream.isOver { selections.remove(stream) }
        streams.removeAll(where: \.isOver)
        opening.removeAll(where: \.isOver)
        guard let slot, !(streams.isEmpty && opening.isEmpty) else {
            // While its reads wait, the feed stays, so that short streams cannot pile them up.
            if reads.isEmpty { context.feeds.remove(self) }
            return
        }
        guard pausedUntil.end <= context.shard.now else { return wake(after: Self.retryPause) }
        if !opening.isEmpty, !reads.contains(.zero) { findEnd(slot) }
        if waitingRead == nil, !reads.contains(end), streams.contains(where: { $0.position >= end })
        {
            waitingRead = end
            read(slot, from: end)
        }
        catchUp(slot)
    }

    /// Offers the arrivals to the streams, and returns `false` if that must go on later.
    private func distribute() -> Bool {
        while let arrival = arrivals.first {
            switch arrival {
            case .end(let sequence, let waiting):
                guard forEach(waiting, { open($0, at: sequence) }) else { return false }
            case .page(let page):
                // No stream joins until all have had the page, so its selections are complete.
                page.select(with: &selections.table)
                guard forEach(streams, { $0.serve(page) }) else { return false }
            }
            arrivals.popFirst()
        }
        return true
    }

    private func forEach(_ list: [EventStream], _ body: (EventStream) -> Void) -> Bool {
        while servedCount < list.count {
            guard !context.sessions.clientMemory.isTransitFull else {
                awaitTransit()
                return false
            }
            guard !context.sessions.clientMemory.throttlesDelivery else {
                context.steps.add(after: .milliseconds(1), for: account, wake)
                return false
            }
            context.shard.work.charge(steps: 1)
            body(list[servedCount])
            servedCount += 1
            guard context.steps.isExhausted, servedCount < list.count else { continue }
            wake()
            return false
        }
        servedCount = 0
        return true
    }

    private func open(_ stream: EventStream, at sequence: Sequence) {
        guard !stream.isOver, stream.confirmStart(topicID: topicID, end: sequence) else { return }
        selections.add(stream, context.shard.work)
        streams.append(stream)
        stream.open(topicID: topicID, end: sequence)
    }

    // MARK: Reads

    /// Asks for the topic's end, so that a new stream misses nothing that is published later.
    private func findEnd(_ slot: GroupSlot) {
        let waiting = opening
        opening = []
        reads.insert(.zero)
        context.copies.read(slot, from: .zero, mayWait: false) { [self] reply in
            reads.remove(.zero)
            guard reply.problem == nil, reply.next > .zero else {
                opening += waiting
                return pause(atEnd: true)
            }
            end = max(end, reply.next)
            arrivals.append(.end(reply.next, for: waiting))
            wake()
        }
    }

    /// Starts reads for the streams that are behind, in turn.
    private func catchUp(_ slot: GroupSlot) {
        for _ in streams.indices {
            nextLagging = (nextLagging + 1) % streams.count
            let stream = streams[nextLagging]
            guard stream.position < end, !reads.contains(stream.position) else { continue }
            stream.awaitsOutput = stream.isCongested
            guard !stream.awaitsOutput else { continue }
            guard pausedUntil.catchUp <= context.shard.now,
                reads.count(where: { $0 != .zero && $0 != waitingRead }) < Self.catchUpReadsMax,
                context.feeds.beginRead(in: account)
            else {
                // Neither the end of a pause nor that of another topic's read wakes this feed.
                return wake(after: .milliseconds(20))
            }
            read(slot, from: stream.position)
        }
    }

    private func read(_ slot: GroupSlot, from start: Sequence) {
        let mayWait = start == waitingRead
        reads.insert(start)
        context.copies.read(slot, from: start, mayWait: mayWait) { [self] reply in
            reads.remove(start)
            if mayWait { waitingRead = nil } else { context.feeds.endRead(in: account) }
            guard reply.problem == nil,
                let page = Page(reply, from: start, topicID: topicID, context.shard.work)
            else { return pause(atEnd: mayWait) }
            end = max(end, page.end)
            arrivals.append(.page(page))
            // A large message that finds no memory is read again, which must not go on at once.
            if page.isLarge { pausedUntil.catchUp = context.shard.now + .milliseconds(20) }
            wake()
        }
    }

    private func pause(atEnd: Bool) {
        pausedUntil.catchUp = context.shard.now + Self.retryPause
        if atEnd { pausedUntil.end = pausedUntil.catchUp }
        wake(after: Self.retryPause)
    }
}
