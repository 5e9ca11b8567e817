import WiberAppProtocol
import WiberBase
import WiberConsumer
import WiberFrontend
import WiberJetStream
import WiberReplica
import WiberSQS
import WiberShardContext

/// Performs `ReceiveMessage`, as a pull with an ID, so that a repetition gets the same jobs.
final class ReceiveCall {
    /// The time for an election that begins just before the end of the wait.
    private static let extraTime = Instant.Span.seconds(4)
    /// The silence after which the pull is repeated, which leaves time for that.
    private static let replyTime = Instant.Span.seconds(3)

    private let call: SQSCall
    private let name: QueueName
    private let reader: ReceiveParameters
    private var request = PullRequest()
    private var endOfWait: Instant?
    private var polled: PolledTopic?
    /// The sequences of the jobs that the response has so far, in a FIFO queue.
    private var sequences: [UInt64] = []

    init(_ call: SQSCall) throws(Problem) {
        self.call = call
        name = try call.request.queue()
        reader = try ReceiveParameters(call.request.parameters)
        try call.require(name.subject(.pull))
        request.batch = reader.count
        request.lease = reader.visibility.map { Instant.Span.seconds($0).nanoseconds }
        request.wantsTimes = reader.wantsTimes
        request.diesLate = true
        let given = reader.attemptID ?? call.invocationID.map { Array($0) }
        let digest =
            given?.withUnsafeBytes(call.shard.digester)
            ?? Digest128(high: call.shard.random.next(), low: call.shard.random.next())
        request.id = ByteString(bytes: MessageID.uuid(digest))
        call.exchange.client.nameWorker("")
    }

    func start() {
        call.setDeadline()
        call.withQueue(name, pull)
    }

    private func pull(from queue: Group) throws(Problem) {
        guard polled?.isReplaced(call.exchange) != true else { throw name.missing }
        polled = polled ?? PolledTopic(name.topic.utf8, call.exchange)
        let settings = queue.configuration.stream.queue
        let wait = Instant.Span.seconds(reader.wait ?? settings?.sqsWait ?? 0)
        let end = endOfWait ?? call.shard.now + wait
        endOfWait = end
        call.end = max(call.end, end + Self.extraTime)
        let keyToken = Int(settings?.keyToken ?? 0)
        request.takesKeyBatches = settings?.isFIFO == true
        let poll = LongPoll(
            request,
            from: (name.topic.utf8, JobQueue.consumerName.utf8),
            call.exchange,
            convert: { [self] in message(of: $0, $1, keyToken: keyToken) },
            completion: finish
        )
        poll.replyTime = Self.replyTime
        try poll.start(until: end, isQueue: true)
    }

    /// Returns `nil` for a job that would break the order, for example because its predecessor was lost.
    private func message(of reply: JetStreamReply, _ receipt: Receipt, keyToken: Int) -> Datum? {
        let tokens = reply.subject.split(separator: UInt8(ascii: "."))
        var job = DeliveredJob(
            key: tokens.indices.contains(keyToken - 1) ? Array(tokens[keyToken - 1]) : nil,
            headers: reply.headers,
            payload: reply.payload,
            receipt: (request.takesKeyBatches ? receipt.withoutCounts() : receipt).text,
            count: receipt.delivery.count
        )
        job.site = call.site
        job.isFIFO = request.takesKeyBatches
        if job.isFIFO {
            if let predecessor = job.predecessor, !sequences.contains(predecessor) { return nil }
            // A very short lease can end before the batch is complete.
            guard !sequences.contains(receipt.delivery.sequence.rawValue) else { return nil }
            sequences.append(receipt.delivery.sequence.rawValue)
        }
        call.exchange.heldBytes += reply.byteCount
        call.shard.work.charge(bytes: 12 * reply.payload.count + 4_096)
        return .record(reader.message(of: job, call.shard.hashes))
    }

    private func finish(_ result: Result<[Datum?], Problem>) {
        switch result {
        case .success(let items):
            let messages = items.compactMap(\.self)
            call.respond(["Messages": messages.isEmpty ? nil : .list(messages)])
        case .failure(let problem):
            call.exchange.abandonPull()
            call.exchange.permissionsChanged = nil
            call.setDeadline()
            guard problem.code == "no_consumer" else {
                return call.recover(from: problem, with: start)
            }
            // The queue is gone, or its creation was interrupted.
            call.recover(from: .unavailable(problem.detail)) { [self] in
                call.withConsumer(of: name) { [self] _ in start() }
            }
        }
    }
}

extension JobQueue {
    /// The attribute `ReceiveMessageWaitTimeSeconds`.
    var sqsWait: UInt64 {
        min((pollWait ?? 0) / 1_000_000_000, QueueAttribute.waitRange.upperBound)
    }
}
