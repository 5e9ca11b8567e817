import WiberAppProtocol
import WiberAuth
import WiberBase
import WiberFrontend
import WiberJSON
import WiberJetStreamService
import WiberReplica
import WiberShardContext
import WiberSubject

/// One client that follows a topic as Server-Sent Events.
///
/// A stream is a position in the topic, and nothing is queued for it. Each sequence that it passes
/// is sent, excluded by its filters, or counted in a `gap` event
/// (docs/design/protocols.md#event-streams).
final class EventStream {
    private enum Start {
        case new
        case first
        case at(Sequence)
        case after(EventID)
    }

    /// The silence after which the client gets its position, which also keeps proxies from closing.
    private static let heartbeat = Instant.Span.seconds(15)
    /// The time without an answer from the topic's leader, after which the client should move.
    private static let patience = Instant.Span.seconds(15)
    private static let checkInterval = Instant.Span.seconds(3)
    /// The seconds for which a leader must state an earlier end, which no deposed one does.
    private static let doubtsMax = 6

    /// The sorted patterns of the subjects to send; empty for all.
    let filters: [[UInt8]]
    /// The number under which the feed finds the stream's messages; `nil` without filters.
    var selection: SubscriptionID?
    /// The next sequence to consider.
    private(set) var position = Sequence.zero
    /// Whether the feed has skipped this stream because its output was full (``isCongested``).
    var awaitsOutput = false
    /// Whether the client has left, or the stream has failed.
    var isOver: Bool { exchange.isOver }

    private let exchange: Exchange
    private let topic: [UInt8]
    private let origin: Start
    private weak var feed: TopicFeed?
    private var topicID: UInt64 = 0
    private var doubtCount = 0
    /// The topic's end at the start, while the stream looks for the topic's first message.
    ///
    /// The messages before that one are no gap, because the client has not asked for them.
    private var searchEnd = Sequence.zero
    /// The version of the list of topics for which the permissions were checked.
    private var checkedVersion: UInt64?
    private var times = (written: Instant.zero, served: Instant.zero)

    init(_ call: Call, _ exchange: Exchange) throws(Problem) {
        (self.exchange, topic) = (exchange, Array(call.arguments.first))
        try Problem.check(name: topic, of: "topic")
        filters = Set(call.values(of: .subject)).sorted { $0.lexicographicallyPrecedes($1) }
        guard filters.allSatisfy({ $0.count <= 1_024 && $0.withUnsafeBytes(Subject.isValid) })
        else {
            throw .malformed("Invalid `subject`: use a subject or a pattern such as orders.eu.>.")
        }
        // A browser repeats the URL when it reconnects, and adds the header.
        let ids = [exchange.head["last-event-id"], call[.lastEventID]].compactMap { $0 }
        let start: Start? =
            switch call[.from]?.shown {
            case nil, "new": .new
            case "first": .first
            case _: call[.from]?.decimal.flatMap { $0 > 0 ? .at(Sequence($0)) : nil }
            }
        guard let start else { throw .malformed("Invalid `from`: use new, first or a sequence.") }
        guard let text = ids.first(where: { !$0.isEmpty }) else {
            origin = start
            return
        }
        guard let id = EventID(text) else {
            throw .malformed("Invalid Last-Event-ID. Use the `id` of an event, or `from` instead.")
        }
        origin = .after(id)
    }

    private var client: RoutedClient { exchange.client }
    private var context: AppContext { exchange.context }

    // MARK: Opening and ending

    func start() {
        exchange.withTopic(topic) { [self] slot throws(Problem) in
            // A user learns that a topic is missing only if it could have read it.
            try checkPermissions()
            guard let slot else { throw .noTopic(topic) }
            exchange.permissionsChanged = { [self] in exchange.attempt(checkPermissions) }
            exchange.setDeadline(in: Exchange.replyTime) { [self] in fail(Exchange.silence) }
            let feed = context.feeds.feed(of: slot, context)
            self.feed = feed
            feed.add(self)
        }
    }

    /// Returns whether the stream can start in a topic with this `end`, and otherwise asks again.
    ///
    /// If the client has seen more, either the leader is outdated, or the topic has gone back.
    func confirmStart(topicID: UInt64, end: Sequence) -> Bool {
        guard case .after(let id) = origin, id.topic == topicID, id.sequence >= end.rawValue,
            doubtCount < Self.doubtsMax
        else { return true }
        doubtCount += 1
        exchange.later(after: .seconds(1)) { [self] in start() }
        return false
    }

    /// Writes the head of the response, once the topic's leader has stated its `end`.
    func open(topicID: UInt64, end: Sequence) {
        (self.topicID, times) = (topicID, (context.shard.now, context.shard.now))
        var isReset = false
        switch origin {
        case .new: position = end
        case .first: (position, searchEnd) = (Sequence(1), end)
        case .at(let sequence): position = sequence
        case .after(let id) where id.topic == topicID && id.sequence < end.rawValue:
            position = Sequence(id.sequence + 1)
        case .after: (position, searchEnd, isReset) = (Sequence(1), end, true)
        }
        exchange.stream = self
        client.write { context.writer.writeHeadOfEvents(to: exchange.head, into: &$0) }
        write { output in
            output += EventWriter.retryLine
            if isReset {
                output += EventWriter.event("reset", id: id) {
                    $0.field(
                        "detail",
                        "The topic was replaced. The stream starts at its first message."
                    )
                }
            }
            writePosition(into: &output)
        }
        check()
    }

    func fail(_ problem: Problem) { if !isOver { exchange.fail(problem) } }

    /// Appends the last event, and calls no other component.
    ///
    /// It has no ID, because the node may have discarded the output before it.
    func writeEnd(_ problem: Problem, into output: inout [UInt8]) {
        EventWriter.frame(isChunked: !exchange.head.isLegacy, into: &output) {
            $0 += EventWriter.event("end", id: nil, problem.write)
        }
        if !exchange.head.isLegacy { output += EventWriter.lastChunk }
        feed?.wake(after: .milliseconds(100))
    }

    /// Sends a heartbeat if one is due, and ends a stream whose topic is silent for too long.
    private func check() {
        let now = context.shard.now
        if isCongested { times = (now, now) }
        guard now.since(times.served) < Self.patience else {
            let text = "The topic's leader has not sent the next messages. Connect again."
            return fail(.unavailable(text))
        }
        if now.since(times.written) >= Self.heartbeat { write(writePosition) }
        exchange.setDeadline(in: Self.checkInterval) { [self] in check() }
    }

    private func checkPermissions() throws(Problem) {
        checkedVersion = context.groups.topicsVersion
        guard let permissions = client.permissions else { return }
        let access = TopicAccess(permissions, context.groups, in: client.account)
        let subjects: [ByteString?] =
            filters.isEmpty ? [nil] : filters.map { ByteString(bytes: $0) }
        context.shard.work.charge(steps: 32 * subjects.count)
        do {
            for subject in subjects {
                try access.checkSubscription(to: ByteString(bytes: topic), subject: subject)
            }
        } catch {
            context.sessions.accessLog.denied(client.session, "follow \(topic[...].shown)")
            let advice = filters.isEmpty ? " You can also name fewer subjects with ?subject=." : ""
            throw Problem(.forbidden, error.text + advice)
        }
    }

    // MARK: Events

    /// Whether the client cannot take more events now.
    var isCongested: Bool { client.isCongested }

    /// Lets the feed go on, if it has waited for this client.
    func didSendOutput() {
        guard awaitsOutput else { return }
        awaitsOutput = false
        feed?.wake()
    }

    /// Sends the events of a page, unless it starts after the stream's position.
    func serve(_ page: Page) {
        if Mutant.laggingStreamSkips.isOn { position = max(position, page.start) }
        guard !isOver, page.start <= position else { return }
        times.served = context.shard.now
        guard position < page.end, !isCongested,
            !page.isLarge || context.sessions.large.hasSpace(forOutput: page.byteCount / 3 * 4)
        else { return }
        var index = page.index(of: position)
        if position < searchEnd {
            position = min(searchEnd, index < page.count ? page.sequence(at: index) : page.end)
            if index < page.count { searchEnd = .zero }
        }
        let matches = page.matches(of: selection, from: index)
        guard matches.isEmpty || mayRead(matches, in: page) else { return }
        let deleted = page.end.rawValue - position.rawValue - UInt64(page.count - index)
        guard !matches.isEmpty || deleted > 0 else {
            position = page.end
            return
        }
        write { output in
            for match in matches {
                pass(to: page.sequence(at: match), keeping: match - index, into: &output)
                page.appendEvent(at: match, to: &output)
                (position, index) = (position.next, match + 1)
            }
            pass(to: page.end, keeping: page.count - index, into: &output)
        }
        let length: Int = matches.reduce(0) { $0 + page.length(at: $1) }
        client.didWriteMessage(bytes: length, count: matches.count)
    }

    /// Returns whether the user may still read these messages, and otherwise ends the stream.
    private func mayRead(_ matches: some Collection<Int>, in page: Page) -> Bool {
        guard let permissions = client.permissions else { return true }
        if checkedVersion != context.groups.topicsVersion { exchange.attempt(checkPermissions) }
        guard !isOver, !permissions.subscribe.deny.isEmpty else { return !isOver }
        // The leader may know of new subjects before this node does.
        context.shard.work.charge(steps: matches.count * permissions.subscribe.deny.count)
        guard matches.contains(where: { page.isDenied(at: $0, by: permissions) }) else {
            return true
        }
        fail(Problem(.forbidden, "The topic has messages that this user is denied. Use ?subject=."))
        return false
    }

    /// Advances to `sequence`, and reports the messages on the way that are not among the kept ones.
    private func pass(to sequence: Sequence, keeping keptCount: Int, into output: inout [UInt8]) {
        let (first, deleted) = (position, sequence.rawValue - position.rawValue - UInt64(keptCount))
        position = sequence
        if Mutant.eventGapHidden.isOn { return }
        guard deleted > 0 else { return }
        context.shard.work.charge(steps: 16)
        output += EventWriter.event("gap", id: id) { json in
            json.field("from", first.rawValue)
            json.field("to", sequence.rawValue - 1)
            json.field("deleted", deleted)
        }
    }

    private var id: EventID { EventID(topic: topicID, sequence: position.rawValue - 1) }

    private func writePosition(into output: inout [UInt8]) {
        // With an ID, a client that reconnects at once would hear of a gap before the first message.
        output += EventWriter.event("position", id: position < searchEnd ? nil : id) {
            $0.field("sequence", id.sequence)
        }
    }

    private func write(_ body: (inout [UInt8]) -> Void) {
        var length = 0
        client.write { output in
            let before = output.count
            EventWriter.frame(isChunked: !exchange.head.isLegacy, into: &output, body)
            length = output.count - before
        }
        times.written = context.shard.now
        context.sessions.clientMemory.deliveredBytes += length
        context.shard.work.charge(bytes: length + 512)
    }
}
