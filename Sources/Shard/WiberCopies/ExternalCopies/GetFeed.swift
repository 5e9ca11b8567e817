import WiberBase
import WiberJSON
import WiberJetStream
import WiberPeerProtocol
import WiberShardContext

/// Polls an external origin with gets, for a passive copy that cannot have a consumer
/// (docs/design/copies.md#external-origins).
///
/// The messages of each read are accepted only after another description of the stream has
/// confirmed them. A stream that allows direct gets sends a whole batch for one request.
final class GetFeed {
    private let shard: ShardContext
    private let links: OriginLinks
    private let channel: OriginChannel
    private let intake: CopyIntake
    private let stream: ByteString
    /// The pattern that the origin applies to a batch, and to a single get.
    private let filters: (batch: ByteString, single: ByteString)

    private static let pauses = Instant.Span.milliseconds(25)...Instant.Span.seconds(1)
    /// The time after which a read is stored, and its requests become fewer or smaller.
    private static let readTime = Instant.Span.seconds(1)
    private static let batchBytes = 8 << 10...4 << 20
    /// The number of subjects up to which Wiber applies a wildcard to a single get quickly.
    private static let subjectsMax: UInt64 = 1_000

    private enum Stage {
        /// The description is current, and the next read may begin.
        case ready
        case resting(until: Instant)
        /// A binary search for a start by time asks for the message from `middle` on.
        case searching(middle: UInt64)
        /// A round of gets awaits the responses to these requests.
        case scanning(first: UInt64, unanswered: Set<UInt64>, hasDropped: Bool)
        case batching(previous: UInt64)
        /// A step has ended, and the next one is due.
        case between
        case describing
    }

    private var stage = Stage.ready
    /// The last request that was sent, and the time of that.
    private var request = (number: UInt64(0), at: Instant.zero)
    private var origin: StreamDescription
    private var scan: StreamScan
    private var search: (time: Timestamp, low: UInt64, high: UInt64, found: UInt64)?
    /// The messages of the current read, which began at `start`.
    private var read = (messages: [RemoteMessage](), bytes: 0, start: Instant.zero)
    private var lastMessageAt = Instant.zero
    /// The `max_bytes` of the next batch.
    private var batchSize = 64 << 10
    /// Whether the origin is asked for batches.
    private var mayBatch: Bool
    /// Whether the last batch found nothing, which only the stream's leader can confirm.
    private var needsLeader = false
    private(set) var ending: AttemptEnding?
    /// Whether a read has been confirmed.
    private(set) var isLive = false

    init(
        _ origin: StreamDescription,
        from start: SourcingRequest.Start,
        mayBatch: Bool,
        _ channel: OriginChannel,
        _ intake: CopyIntake,
        _ context: OriginContext
    ) {
        (self.origin, self.channel, self.intake) = (origin, channel, intake)
        (shard, links, stream) = (context.shard, context.links, context.target.origin.name)
        self.mayBatch = mayBatch && origin.allowsDirectGet
        let wanted = context.target.rules.filters
        let filter = wanted.count == 1 ? wanted[0] : ">"
        let isLiteral = !filter.utf8.contains(where: "*>".utf8.contains)
        filters = (filter, isLiteral || origin.subjects <= Self.subjectsMax ? filter : ">")
        scan = StreamScan(from: 1, filter: filters.single)
        switch start {
        case .sequence(let first): scan.skip(to: first.rawValue)
        case .time(let time): search = (time, origin.first, origin.end, origin.end)
        }
    }

    /// Whether the feed waits for a batch, which the origin may not permit.
    var isBatching: Bool { if case .batching = stage { true } else { false } }

    var awaitsResponse: Bool {
        switch stage {
        case .searching, .scanning, .batching, .describing: true
        case .ready, .resting, .between: false
        }
    }

    /// The time of the next poll, if the feed waits for that.
    var deadline: Instant { if case .resting(let until) = stage { until } else { .distantFuture } }

    // MARK: Requests

    func advance() {
        guard ending == nil else { return }
        switch stage {
        case .ready:
            guard search != nil || scan.next < origin.end else { return rest() }
            guard intake.isEmpty, links.takeTurn(channel) else { return }
            read.start = shard.now
            continueRead()
        case .resting(let until): if until <= shard.now { describe() }
        case .between:
            let isDue =
                read.bytes >= StreamScan.roundBytes || shard.now.since(read.start) > Self.readTime
            if search == nil, isDue || scan.next >= origin.end {
                describe()
            } else {
                continueRead()
            }
        case .searching, .scanning, .batching, .describing: break
        }
    }

    private func rest() {
        if search == nil { accept() }
        let pause = Instant.Span(nanoseconds: shard.now.since(lastMessageAt).nanoseconds / 4)
        let span = min(max(pause, Self.pauses.lowerBound), Self.pauses.upperBound)
        stage = .resting(until: shard.now + span)
    }

    private func describe() { send(.streamInfo, [], awaiting: .describing) }

    private func continueRead() {
        if let search {
            guard search.low < search.high else {
                self.search = nil
                scan.skip(to: search.found)
                return describe()
            }
            // nats-server 2.10 cannot get a message by time.
            let middle = search.low + (search.high - search.low) / 2
            let query = StreamScan.query(from: middle)
            return send(.messageGet, query, awaiting: .searching(middle: middle))
        }
        guard !mayBatch || needsLeader else {
            return send(.directGet, batchQuery, awaiting: .batching(previous: 0))
        }
        needsLeader = false
        let (queries, first) = (scan.beginRound(before: origin.end), channel.nextRequest)
        let numbers = Set(first..<first + UInt64(queries.count))
        (stage, request.at) = (
            .scanning(first: first, unanswered: numbers, hasDropped: false), shard.now
        )
        for query in queries { _ = channel.request(Endpoint.messageGet.path(stream), query) }
    }

    private var batchQuery: [UInt8] {
        var json = JSONWriter()
        json.object { json in
            json.field("seq", scan.next)
            json.field("next_by_subj", filters.batch)
            json.field("batch", UInt64(max(2, batchSize / 128)))
            json.field("max_bytes", UInt64(batchSize))
        }
        return json.bytes
    }

    private func send(_ endpoint: Endpoint, _ payload: [UInt8], awaiting next: Stage) {
        (stage, request) = (next, (channel.nextRequest, shard.now))
        _ = channel.request(endpoint.path(stream), payload)
    }

    // MARK: Responses

    /// Takes a response, and returns whether the feed was waiting for it.
    func receive(_ response: NATSPublish, to number: UInt64) -> Bool {
        guard ending == nil else { return false }
        shard.work.charge(formatted: response.payload.count / 8)
        do throws(APIError) {
            switch stage {
            case .scanning(let first, var unanswered, let hasDropped):
                stage = .between  // The set must not be shared while it changes.
                let isAwaited = unanswered.remove(number) != nil
                stage = .scanning(first: first, unanswered: unanswered, hasDropped: hasDropped)
                guard isAwaited else { return false }
                try receive(inRound: response, at: Int(number - first))
            case _ where number != request.number: return false
            case .searching(let middle):
                try narrow(at: middle, RemoteMessage(response: Array(response.payload)))
            case .batching(let previous): receive(inBatch: response, after: previous)
            case .describing: try confirm(StreamDescription(response: Array(response.payload)))
            case .ready, .resting, .between: return false
            }
        } catch {
            ending = AttemptEnding(error, otherwise: .unreachable)
        }
        return true
    }

    private func narrow(at middle: UInt64, _ message: RemoteMessage?) {
        guard let (time, low, high, found) = search else { return }
        if let message, message.time < time {
            search = (time, max(middle, message.sequence) + 1, high, found)
        } else {
            search = (time, low, middle, min(found, message?.sequence ?? found))
        }
        stage = .between
    }

    private func receive(inRound response: NATSPublish, at index: Int) throws(APIError) {
        guard case .scanning(let first, let unanswered, var hasDropped) = stage else { return }
        if index == 0 {
            scan.record(try RemoteMessage(response: Array(response.payload)), at: 0)
        } else if scan.heldBytes < 4 * StreamScan.roundBytes {
            // A later round asks again, and then learns why this request has failed.
            scan.record(try? RemoteMessage(response: Array(response.payload)), at: index)
        } else {
            hasDropped = true
        }
        stage = .scanning(first: first, unanswered: unanswered, hasDropped: hasDropped)
        guard unanswered.isEmpty else { return }
        let isSlow = hasDropped || shard.now.since(request.at) > Self.readTime
        for message in scan.endRound(isSlow: isSlow) { keep(message) }
        stage = .between
    }

    private func receive(inBatch response: NATSPublish, after previous: UInt64) {
        if let status = JetStreamReply.Status(response) {
            let isSlow = shard.now.since(request.at) > Self.readTime
            let wanted = isSlow ? batchSize / 2 : 2 * batchSize
            batchSize = min(max(wanted, Self.batchBytes.lowerBound), Self.batchBytes.upperBound)
            stage = .between
            needsLeader = status.kind != .endOfBatch || previous == 0
            return
        }
        // nats-server 2.10 ignores the batch, and a mirror can answer under its own name.
        guard let message = RemoteMessage(direct: response, of: stream, after: previous),
            message.sequence >= scan.next, read.bytes < 4 * Self.batchBytes.upperBound
        else {
            (stage, mayBatch) = (.between, previous > 0)
            return
        }
        keep(message)
        scan.skip(to: message.sequence + 1)
        stage = .batching(previous: message.sequence)
    }

    private func keep(_ message: RemoteMessage) {
        read.messages.append(message)
        read.bytes += message.size
    }

    private func confirm(_ later: StreamDescription) {
        guard later.continues(origin) else {
            ending = .interrupted(.unreachable)
            return
        }
        (origin, stage) = (later, .ready)
        links.endTurn(of: channel)
        accept()
    }

    /// Passes on the messages of a confirmed read.
    private func accept() {
        intake.begin(at: Sequence(scan.next))
        for message in read.messages { message.withStoredForm(intake.add) }
        if !read.messages.isEmpty { lastMessageAt = shard.now }
        (read.messages, read.bytes, isLive) = ([], 0, true)
        intake.pass(before: Sequence(scan.next), movesPosition: true)
        intake.remaining = min(origin.end - min(origin.end, scan.next), max(1, origin.messages))
    }
}
