import WiberBackup
import WiberBase
import WiberBroker
import WiberConsumer
import WiberDelivery
import WiberJSON
import WiberJetStream
import WiberReplica
import WiberShardContext
import WiberSnapshot
import WiberTopic

/// Answers `STREAM.SNAPSHOT` from the local replica (docs/design/backups.md#nats-snapshots).
///
/// A snapshot is a backup whose blocks are converted, and sent in chunks as the client acknowledges
/// them. ``Backups`` limits their number.
final class SnapshotSender {
    private final class Transfer {
        let id: ByteString
        let stream: TopicName
        let request: SnapshotRequest
        /// The number of the session in ``Backups``.
        let backup: UInt64
        let started: Timestamp
        var encoder: SnapshotEncoder
        /// The subscribers that the chunks are for; `nil` while one is awaited.
        var audience: Audience?
        var sentCount: UInt64 = 0
        /// The numbers of the chunks that are not acknowledged.
        var unacknowledged: Set<UInt64> = []
        /// The last time at which the client was not the one to wait for.
        var lastProgress: Instant
        /// The reader of the delayed messages, and whether its block is next.
        var queue: (reader: QueueReader, isNext: Bool)?
        /// The topic's last block, which waits for the end of the queue.
        var endBlock: [UInt8]?
        var isReading = false
        var isEncoded = false
        var isQueued = false

        init(
            _ stream: TopicName,
            _ request: SnapshotRequest,
            backup: UInt64,
            _ encoder: SnapshotEncoder,
            _ shard: ShardContext
        ) {
            id = ByteString(String(shard.random.next(), radix: 36))
            self.stream = stream
            self.request = request
            self.backup = backup
            self.encoder = encoder
            (started, lastProgress) = (shard.clock.estimate, shard.now)
        }
    }

    /// The most snapshots in progress, including those whose backup has ended.
    private static let transfersMax = 16
    private static let subscriberWait = Instant.Span.seconds(2)
    private static let ackWait = Instant.Span.seconds(5)

    private let lower: JetStreamDependencies
    /// The requests for the blocks of delay queues, of which each snapshot has one at a time.
    private let lane: RequestLane
    private let shard: ShardContext
    private let groups: GroupTable
    private let backups: Backups
    private let consumerLog: ConsumerLog
    private let output: ClientOutput
    private let responder: Responder
    private let describer: StreamDescriber
    private let announcer: TransferAnnouncer

    private var transfers: [Transfer] = []
    /// The transfers that may have work, next first.
    private var queue = RingBuffer<Transfer>()

    init(
        _ lower: JetStreamDependencies,
        _ responder: Responder,
        _ describer: StreamDescriber
    ) {
        self.lower = lower
        lane = RequestLane(lower.shard, lower.steps, limit: 256)
        shard = lower.shard
        groups = lower.replicas.groups
        backups = lower.broker.backups
        consumerLog = lower.broker.consumerLog
        output = lower.output
        self.responder = responder
        self.describer = describer
        announcer = TransferAnnouncer(shard: lower.shard, responder: responder)
    }

    // MARK: - Requests

    /// Starts a snapshot of a topic of which this node has a replica.
    func begin(_ request: APIRequest, _ slot: GroupSlot) {
        let wanted: SnapshotRequest
        do { wanted = try SnapshotRequest.decode(request.payload) } catch {
            return responder.fail(request, error)
        }
        let (topic, group) = (groups[slot].configuration, groups[slot].id)
        if let text = refusal(of: topic) { return responder.fail(request, .snapshotFailed(text)) }
        guard topic.stream.hasDelayQueue else { return capture(request, wanted, slot, queue: nil) }
        // Captured after its topic, the queue would lack the messages that became due in between.
        let reader = QueueReader(of: request.topic, lower, lane)
        reader.read { [unowned self] result in
            do throws(APIError) {
                guard groups.slotOfGroup[group] == slot else { throw .streamNotFound }
                capture(request, wanted, slot, queue: (reader, try result.get()))
            } catch {
                responder.fail(request, error)
            }
        }
    }

    private func refusal(of topic: TopicConfiguration) -> String? {
        if topic.stream.queue != nil {
            return "A snapshot cannot carry a job queue. Use `wiber backup`."
        }
        if let owner = topic.owner { return "The snapshot of \(owner) has its delayed messages." }
        if topic.hasStoredSettings {
            return "The topic is a standby, closed or inert. Use `wiber backup`."
        }
        return nil
    }

    private func capture(
        _ request: APIRequest,
        _ wanted: SnapshotRequest,
        _ slot: GroupSlot,
        queue: (reader: QueueReader, first: [UInt8])?
    ) {
        let token = shard.commandToken { [unowned self] outcome in
            guard case .block(let backup, let block, _) = outcome else {
                queue?.reader.close()
                return responder.fail(request, .snapshotFailed(Self.text(of: outcome)))
            }
            let own = transfers.count { $0.stream.account == request.account }
            guard
                shard.tenancy.admitsPlace(
                    own: own,
                    used: transfers.count,
                    limit: Self.transfersMax,
                    in: request.account
                ),
                let topic = try? TopicBlock(Block.decode(block[...]))
            else {
                backups.end(backup)
                queue?.reader.close()
                return responder.fail(request, .tooManyRequests)
            }
            if !wanted.omitsConsumers,
                let text = SnapshotEncoder.refusal(of: consumerLog.consumers(slot)?.all ?? [])
            {
                backups.end(backup)
                queue?.reader.close()
                return responder.fail(request, .snapshotFailed(text))
            }
            let transfer = start(request, wanted, backup, topic, slot)
            guard let queue else { return }
            transfer.encoder.add(queueBlock: queue.first)
            transfer.queue = (queue.reader, true)
        }
        backups.begin(token, of: groups[slot].id)
    }

    /// Responds to a request, in the turn in which its backup has captured the topic.
    private func start(
        _ request: APIRequest,
        _ wanted: SnapshotRequest,
        _ backup: UInt64,
        _ topic: TopicBlock,
        _ slot: GroupSlot
    ) -> Transfer {
        let consumers = wanted.omitsConsumers ? [] : consumerLog.consumers(slot)?.all ?? []
        shard.work.charge(steps: 4 * consumers.count)
        var info = describer.info(slot)
        (info.first, info.next) = (topic.firstSequence, topic.nextSequence)
        info.messages = topic.totals.messages
        info.bytes = groups.withTopic(slot) { $0.countedBytes }
        info.consumerCount = UInt64(consumers.count)
        var state = JSONWriter()
        state.object(info.writeState)
        let encoder = SnapshotEncoder(topic, state: state.bytes, consumers: consumers)
        let transfer = Transfer(request.topic, wanted, backup: backup, encoder, shard)
        transfers.append(transfer)
        responder.respond(to: request) { json in
            json.object("config", info.writeConfiguration)
            json.object("state", info.writeState)
        }
        announcer.announce(.snapshotCreate, request.topic) { $0.object("state", info.writeState) }
        wake(transfer)
        return transfer
    }

    /// Takes `$JS.SNAPSHOT.ACK.<stream>.<id>.<size>.<number>`.
    ///
    /// - Returns: Whether this node sends that snapshot.
    func acknowledge(_ subject: JetStreamSubject, in account: AccountName) -> Bool {
        guard let transfer = transfers.first(where: { $0.id.utf8.isEqual(to: subject.consumer) }),
            transfer.stream.account == account
        else { return false }
        let digits = subject.rest.split(separator: UInt8(ascii: ".")).last
        if let number = digits.flatMap({ UInt64(String(decoding: $0, as: UTF8.self)) }),
            transfer.unacknowledged.remove(number) != nil
        {
            transfer.lastProgress = shard.now
            wake(transfer)
        }
        return true
    }

    // MARK: - Sending

    /// Whether ``resume()`` has work, so that the next turn should start at once.
    var hasWork: Bool { !queue.isEmpty }

    /// Whether a transfer may be waiting for a subscriber, or for space on its connection.
    var isBusy: Bool { !transfers.isEmpty }

    /// Lets the transfers take turns, as far as the budget allows.
    func resume() {
        guard hasWork else { return }
        shard.work.perform(.responses) {
            while !shard.work.isExhausted, let transfer = queue.popFirst() {
                transfer.isQueued = false
                if isRunning(transfer), step(transfer) { wake(transfer) }
            }
        }
    }

    /// Ends the transfers whose clients are silent, and continues the others.
    func sweep() {
        for transfer in transfers {
            if shard.isStopping {
                end(transfer, status: 500, "The node is stopping. Take the snapshot again.")
            } else if transfer.isReading || transfer.lastProgress + Self.ackWait > shard.now {
                wake(transfer)
            } else if transfer.isEncoded, transfer.encoder.outputCount == 0,
                transfer.unacknowledged.count == transfer.sentCount
            {
                // nats-server sends its first window to a client that never acknowledges.
                end(transfer)
            } else {
                end(transfer, status: 408, "No Flow Response")
            }
        }
    }

    private func wake(_ transfer: Transfer) {
        guard !transfer.isQueued else { return }
        transfer.isQueued = true
        queue.append(transfer)
    }

    private func isRunning(_ transfer: Transfer) -> Bool { transfers.contains { $0 === transfer } }

    /// Encodes a part of the snapshot or sends a chunk, and returns whether to continue.
    private func step(_ transfer: Transfer) -> Bool {
        let available = transfer.encoder.outputCount
        if available >= transfer.request.chunkSize || transfer.isEncoded && available > 0 {
            return sendChunk(transfer)
        }
        guard !transfer.isEncoded else {
            // A chunk that was lost on its way would otherwise leave a corrupt file unnoticed.
            if transfer.unacknowledged.isEmpty { end(transfer) }
            return false
        }
        guard !transfer.isReading else { return false }
        switch transfer.encoder.advance() {
        case .worked(let cost): shard.work.charge(bytes: cost)
        case .needsBlock: read(transfer)
        case .done: transfer.isEncoded = true
        }
        if transfer.audience != nil { transfer.lastProgress = shard.now }
        return true
    }

    /// Reads the topic and its delay queue in turns, so that neither backup times out.
    private func read(_ transfer: Transfer) {
        transfer.isReading = true
        transfer.queue?.isNext.toggle()
        if let (reader, isNext) = transfer.queue, !reader.hasEnded,
            isNext || transfer.endBlock != nil
        {
            return reader.read { [unowned self] result in
                guard isRunning(transfer) else { return }
                switch result {
                case .failure(let error): end(transfer, status: 500, error.text)
                case .success(let block):
                    transfer.encoder.add(queueBlock: block)
                    didRead(transfer)
                }
            }
        }
        if let block = transfer.endBlock.take() { return add(block, to: transfer) }
        let token = shard.commandToken { [unowned self] outcome in
            guard isRunning(transfer) else { return }
            guard case .block(_, let block, let isLast) = outcome else {
                return end(transfer, status: 500, Self.text(of: outcome))
            }
            guard isLast, transfer.queue?.reader.hasEnded == false else {
                return add(block, to: transfer)
            }
            transfer.endBlock = block
            didRead(transfer)
        }
        backups.read(token, transfer.backup)
    }

    private func add(_ block: [UInt8], to transfer: Transfer) {
        guard (try? transfer.encoder.add(block)) != nil else {
            return end(transfer, status: 500, Self.text(of: .done))
        }
        shard.work.charge(bytes: 8 * block.count)
        didRead(transfer)
    }

    private func didRead(_ transfer: Transfer) {
        (transfer.isReading, transfer.lastProgress) = (false, shard.now)
        wake(transfer)
    }

    private func sendChunk(_ transfer: Transfer) -> Bool {
        let (target, output) = (transfer.request.target.utf8, output[transfer.stream.account])
        if transfer.audience == nil {
            // The client may subscribe after the response, and has a wildcard for its inboxes.
            if output.reach(of: target, .plain) == .open {
                transfer.audience = .plain
            } else if transfer.lastProgress + Self.subscriberWait <= shard.now {
                transfer.audience = .anyone
            }
        }
        guard let audience = transfer.audience,
            transfer.unacknowledged.count < transfer.request.windowCount
        else { return false }
        switch output.reach(of: target, audience) {
        case .none:
            end(transfer, status: 408, "No Interest")
            return false
        case .congested: return false
        case .open: break
        }
        let chunk = transfer.encoder.take(transfer.request.chunkSize)
        transfer.sentCount += 1
        transfer.unacknowledged.insert(transfer.sentCount)
        transfer.lastProgress = shard.now
        let position = "\(transfer.id).\(chunk.count).\(transfer.sentCount)"
        let reply = Endpoint.snapshotAck.subject(transfer.stream.name, position)
        shard.work.charge(bytes: 2 * chunk.count + 16 * WorkMeter.step)
        output.send(payload: chunk, reply: Array(reply.utf8), to: target)
        return true
    }

    /// Sends the empty message that ends a snapshot, with a status if it has failed.
    private func end(_ transfer: Transfer, status: Int = 204, _ error: String? = nil) {
        transfers.removeAll { $0 === transfer }
        backups.end(transfer.backup)
        transfer.queue?.reader.close()
        let headers = Array("NATS/1.0 \(status)\(error.map { " " + $0 } ?? "")\r\n\r\n".utf8)
        output[transfer.stream.account].send(headers: headers, to: transfer.request.target.utf8)
        announcer.announce(.snapshotComplete, transfer.stream, since: transfer.started) { json in
            if let error { json.field("error", error) }
        }
        guard let error else { return }
        shard.trace(.warning, "snapshot failed", [("topic", transfer.stream), ("reason", error)])
    }

    private static func text(of outcome: AdminOutcome) -> String {
        outcome.refusal ?? "The replica cannot be read. Try again."
    }

    var queueLimits: [QueueLimit] {
        [QueueLimit("snapshots", transfers.count, limit: Self.transfersMax)]
    }
}
