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
        let digester: Digester = call.shard.digester
        let digest: Digest128? =
            reader.attemptID?.withUnsafeBytes(digester)
            ?? call.invocationID?.withUnsafeBytes(digester)
        request.id = ByteString(bytes: digest.map(MessageID.uuid) ?? call.randomUUID())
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
        var job = DeliveredJob(
            key: Self.token(keyToken, of: reply.subject),
            headers: reply.headers,
            payload: reply.payload,
            receipt: (request.takesKeyBatches ? receipt.withoutCounts() : receipt).text,
            count: receipt.delivery.count
        )
        if request.wantsTimes { job.site = call.site }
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

    /// Returns a token of a subject, counted from 1.
    private static func token(_ number: Int, of subject: [UInt8]) -> [UInt8]? {
        guard number > 0 else { return nil }
        return subject.withUnsafeBytes { bytes in
            var (start, end): (Int, Int) = (0, -1)
            for _ in 0..<number {
                guard end < bytes.count else { return nil }
                start = end + 1
                end = ByteSearch.firstIndex(of: 0x2e, in: bytes, from: start) ?? bytes.count
            }
            return Array(UnsafeRawBufferPointer(rebasing: bytes[start..<end]))
        }
    }

    private func finish(_ result: Result<[Datum?], Problem>) {
        switch result {
        case .success(let items):
            call.respond(ReceiveParameters.result(items.compactMap(\.self)))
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
