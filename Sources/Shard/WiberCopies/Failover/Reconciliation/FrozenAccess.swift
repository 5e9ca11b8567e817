import WiberBackup
import WiberBase
import WiberCluster
import WiberConsumer
import WiberDelivery
import WiberJetStream
import WiberMeta
import WiberPeerProtocol
import WiberShardContext
import WiberTopic

/// Reads and changes frozen topics for one repair, with one request at a time.
///
/// An operation that fails calls ``fail`` instead of its completion, which ends the repair.
struct FrozenAccess {
    typealias Completion = () -> Void

    /// The number of messages that cost less to read than to search.
    static let fewMessages: UInt64 = 1_024

    private static let foundMessage = FieldTable(
        UInt64(0),
        [
            Field(
                "message",
                \.self,
                .object(FieldTable(UInt64(0), [Field("seq", \.self, .unsigned)]))
            )
        ]
    )

    let context: CopyContext
    let local: LocalClient
    let fail: (FrozenTopic, PrimaryFailure) -> Void

    /// Runs a step for each item in turn, without recursion for the steps that end at once.
    func each<Item>(
        of items: ArraySlice<Item>,
        _ step: @escaping (Item, @escaping Completion) -> Void,
        then next: @escaping Completion
    ) {
        var rest = items
        while let item = rest.popFirst() {
            // The later of the step's return and its completion goes on.
            var arrivals = 0
            step(item) { [rest] in
                arrivals += 1
                if arrivals == 2 { self.each(of: rest, step, then: next) }
            }
            arrivals += 1
            guard arrivals == 2 else { return }
        }
        next()
    }

    // MARK: Reading

    /// Visits the messages in sorted ranges.
    func read(
        _ ranges: [Range<Sequence>],
        of topic: FrozenTopic,
        visit: @escaping (Message) -> Void,
        then next: @escaping Completion
    ) {
        let wanted = ranges.drop {
            topic.firstLive(from: $0.lowerBound) ?? Sequence(.max) >= $0.upperBound
        }
        guard let start = wanted.first.flatMap({ topic.firstLive(from: $0.lowerBound) }) else {
            return next()
        }
        var query = ExportRequest()
        query.from = start.rawValue
        query.omitsDeleted = true
        local.ask(Endpoint.streamExport.path(topic.name), ExportRequest.table.encode(query)) {
            response in
            let bytes: [UInt8]
            do throws(PrimaryFailure) { bytes = try response.get().bytes } catch {
                return fail(topic, error)
            }
            guard let part = try? BackupPart(bytes), part.topic.backup == topic.history,
                part.end > start
            else {
                return fail(topic, PrimaryFailure(.unavailable, "Its messages cannot be read."))
            }
            context.shard.work.charge(bytes: 8 * bytes.count)
            var rest = wanted
            for message in part.messages {
                rest = rest.drop { $0.upperBound <= message.sequence }
                guard rest.first?.contains(message.sequence) == true else { continue }
                message.body.withUnsafeBytes { encoded in
                    guard let body = try? MessageBody.decode(encoded) else { return }
                    visit(
                        Message(
                            sequence: message.sequence,
                            time: message.time,
                            lamport: message.lamport,
                            length: encoded.count,
                            body: body
                        )
                    )
                }
            }
            read(
                Array(rest).subtracting([Sequence.zero..<part.end]),
                of: topic,
                visit: visit,
                then: next
            )
        }
    }

    /// Finds the time of the last message before `end`, which is zero if there is none.
    func time(before end: Sequence, in topic: FrozenTopic, then next: @escaping (Timestamp) -> Void)
    {
        guard let range = topic.live.last(where: { $0.lowerBound < end }) else {
            return next(.zero)
        }
        let stop = min(end, range.upperBound)
        var time = Timestamp.zero
        read([stop.previous..<stop], of: topic) {
            time = $0.time
        } then: {
            next(time)
        }
    }

    /// Finds a sequence from which `topic` has all that it stored after another topic's `time`.
    func start(
        since time: Timestamp,
        in topic: FrozenTopic,
        then next: @escaping (Sequence) -> Void
    ) {
        // The two topics can have had leaders with different clocks.
        let margin = Instant.Span.seconds(10).nanoseconds
        guard time.rawValue > margin, topic.live.sequenceCount > Self.fewMessages else {
            return next(.zero)
        }
        var query = MessageGetRequest.table.blank
        query.startTime = Timestamp(time.rawValue - margin)
        find(query, in: topic) { next($0 ?? .zero) }
    }

    /// Finds the sequence of a message, which is the end if there is none, and `nil` after an error.
    func find(
        _ query: MessageGetRequest,
        in topic: FrozenTopic,
        then next: @escaping (Sequence?) -> Void
    ) {
        local.ask(Endpoint.messageGet.path(topic.name), MessageGetRequest.table.encode(query)) {
            response in
            switch response {
            case .failure(let failure):
                next(failure.text == APIError.messageNotFound.text ? topic.end : nil)
            case .success(let payload):
                context.shard.work.charge(formatted: payload.bytes.count)
                next((try? Self.foundMessage.decode(payload.bytes)).map { Sequence($0) })
            }
        }
    }

    // MARK: Changing

    /// Deletes the messages in sorted ranges, oldest first.
    func remove(
        _ ranges: [Range<Sequence>],
        from topic: FrozenTopic,
        then next: @escaping Completion
    ) {
        guard !ranges.isEmpty else { return next() }
        var page = OutlineBlock(sequences: topic.sequences)
        page.removed = ranges.prefix(OutlineBlock.removedMax).map {
            $0.clamped(to: topic.sequences)
        }.filter { !$0.isEmpty }
        apply(page, to: topic) {
            remove(Array(ranges.dropFirst(OutlineBlock.removedMax)), from: topic, then: next)
        }
    }

    /// Deletes the messages before `sequences`, and skips the unused sequences before its end.
    func resize(
        _ topic: FrozenTopic,
        to sequences: Range<Sequence>,
        then next: @escaping Completion
    ) {
        guard sequences != topic.sequences else { return next() }
        apply(OutlineBlock(sequences: sequences), to: topic, then: next)
    }

    /// Stores the positions in `state`, and its consumer if it has one.
    func store(
        _ state: ConsumerState,
        in topic: FrozenTopic,
        from start: ByteString = "",
        then next: @escaping Completion
    ) {
        let (records, end) = state.page(from: start)
        guard !records.isEmpty else { return next() }
        var page = OutlineBlock(sequences: topic.sequences)
        // An empty range of names deletes no consumer.
        let name = state.all.first?.definition.configuration.name ?? "-"
        page.consumers = OutlineBlock.Consumers(
            start: start.isEmpty ? name : start,
            end: end.isEmpty ? name : end,
            records: records
        )
        apply(page, to: topic) {
            if end.isEmpty { next() } else { store(state, in: topic, from: end, then: next) }
        }
    }

    /// Records that the old primary's messages from `end` on exist only there.
    func fork(_ topic: FrozenTopic, at end: Sequence, then next: @escaping Completion) {
        let role = context.lower.cluster.meta.state.role(of: topic.settings.account)
        guard role.state == .promoting else { return fail(topic, PrimaryFailure(.unavailable)) }
        local.commit(.noteEnds([topic.group: end]), after: role) { failure in
            if let failure { fail(topic, failure) } else { next() }
        }
    }

    private func apply(
        _ given: OutlineBlock,
        to topic: FrozenTopic,
        then next: @escaping Completion
    ) {
        var page = given
        page.identity = topic.history
        local.apply(page.encoded, to: topic.group) { failure in
            if let failure { fail(topic, failure) } else { next() }
        }
    }
}
