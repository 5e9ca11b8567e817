import WiberAdminClient
import WiberBackup
import WiberBase
import WiberClient
import WiberConsumer
import WiberJSON
import WiberJetStream
import WiberNodeClient
import WiberSnapshot
import WiberSubject

/// Gives the standby of a stream the origin's consumers, and the positions of its sources.
///
/// Only a snapshot reveals which messages above a consumer's ack floor are acknowledged. Without
/// one, the consumer continues at its oldest open message.
struct ConsumerMover {
    let plan: StreamPlan
    let origin: MigrationOrigin
    let copy: StandbyTopic

    /// The size up to which a stream is read to its end, where older servers put the consumers.
    private static let snapshotBytesMax = 64 << 20

    /// Returns the consumers that will get acknowledged messages again.
    func run() async throws -> [ConsumerPlan] {
        guard let topic = plan.topic else { return [] }
        // Paused keys and waiting retries are also only in a snapshot.
        let needsSnapshot = try plan.consumers.contains { consumer in
            try consumer.hasGaps || consumer.configuration(in: topic)?.tracksFailures == true
        }
        let exact = needsSnapshot ? try? await readSnapshot(topic) : nil
        var (state, inexact) = (ConsumerState(), [ConsumerPlan]())
        for (index, consumer) in plan.consumers.enumerated() {
            guard let settings = try consumer.configuration(in: topic) else { continue }
            let id = UInt64(index + 1)
            let (moved, isExact) = try await move(
                consumer,
                settings,
                id,
                from: exact?[settings.name]
            )
            if settings.keySource != nil, moved.progress.keyRecords.isEmpty,
                exact?[settings.name]?.progress.keyRecords.isEmpty != true
            {
                try await requireNoKeyRecords(consumer)
            }
            state.insert(moved)
            if !isExact { inexact.append(consumer) }
        }
        state.rewind(toEnd: plan.end, areRecordsLost: false)
        for (source, settings) in zip(plan.sources, topic.stream.copying.sources) {
            guard let last = try await origin.lastCopied(from: source, by: plan), last > 0 else {
                continue
            }
            let next = max(min(last, PortableProgress.numberMax) + 1, settings.startSequence)
            state.positions[settings.key] = CopyPosition(next: Sequence(next))
        }
        try await copy.replaceConsumers(with: state, before: plan.end)
        return inexact
    }

    /// Fails if the origin has paused or limited keys, which no snapshot has supplied.
    private func requireNoKeyRecords(_ consumer: ConsumerPlan) async throws {
        guard origin.jetStream.client.server.isWiber else { return }
        let subject = Endpoint.consumerKeys.path(plan.name, consumer.name)
        let keys = try? await origin.jetStream.ask(subject)
        if let keys, keys.number("override_count") ?? 0 == 0 { return }
        let remedy = keys == nil ? Endpoint.apiRoot + subject : "resume and reset those keys"
        throw ClientError.failed(
            .badState,
            "Nothing was cut over, because consumer \(plan.name)/\(consumer.name) would lose any"
                + " paused keys and limits of single keys. They need a snapshot of the idle origin."
                + " Permit the remote's user $JS.API.STREAM.SNAPSHOT.*, or \(remedy)."
        )
    }

    /// Returns a consumer with its progress, and whether that has all of its acknowledgements.
    private func move(
        _ consumer: ConsumerPlan,
        _ settings: ConsumerConfiguration,
        _ id: UInt64,
        from snapshot: StoredConsumer?
    ) async throws -> (StoredConsumer, isExact: Bool) {
        var known = snapshot?.portableProgress(
            from: Sequence(1),
            pendingMax: .max,
            exhaustedMax: .max
        )
        // The server that made the snapshot may have an older state than the consumer's leader.
        if known?.delivered.consumer != consumer.delivered.consumer
            || UInt64(snapshot?.progress.unackedCount ?? 0) != consumer.unacknowledged
        {
            known = nil
        }
        let isLatest = settings.deliverPolicy == .lastPerSubject
        let progress = if let known { known } else { try await estimate(consumer, settings) }
        var moved = StoredConsumer(
            id: id,
            configuration: settings,
            created: consumer.created,
            continuing: progress,
            latestBefore: isLatest ? try await copy.firstSequence(at: consumer.created) : .zero,
            now: Timestamp(UnixTime.now.nanoseconds)
        )
        guard let known, let snapshot else { return (moved, !consumer.hasGaps) }
        guard snapshot.progress.needsOwnRecords else {
            return (moved, !consumer.hasGaps || known.delivered.stream >= consumer.delivered.stream)
        }
        let records = snapshot.portableRecords(runBytesMax: .max).records
        let isAdopted = moved.adoptProgress(from: records, memoryMax: .max) != nil
        return (moved, isAdopted)
    }

    /// Returns the progress that the description proves, which misses no open message.
    private func estimate(
        _ consumer: ConsumerPlan,
        _ settings: ConsumerConfiguration
    ) async throws -> PortableProgress {
        var done = consumer.hasGaps ? consumer.ackFloor : consumer.delivered
        // A position of 0 says nothing: it stays until the first acknowledgement, wherever the
        // consumer has started.
        if done.stream == .zero || done.consumer == 0 && consumer.hasGaps {
            done.stream = max(done.stream, try await start(of: consumer, settings).previous)
        }
        var progress = PortableProgress()
        (progress.delivered, progress.ackFloor) = (done, done)
        return progress
    }

    private func start(
        of consumer: ConsumerPlan,
        _ settings: ConsumerConfiguration
    ) async throws -> Sequence {
        switch settings.deliverPolicy {
        case .all, .lastPerSubject: return Sequence(1)
        case .byStartSequence: return Sequence(max(1, settings.startSequence))
        case .byStartTime: return try await copy.firstSequence(at: settings.startTime ?? .zero)
        case .new, .last:
            // Each message since the start is delivered or pending; redeliveries count too much.
            let filters = PatternSet(settings.filters.map(\.utf8), seed: 0)
            return try await copy.start(
                ofNewest: consumer.delivered.consumer + consumer.pending,
                before: plan.end
            ) { subject in
                var steps = 0
                return settings.filters.isEmpty
                    || subject.withUnsafeBytes { filters.matches($0, steps: &steps) }
            }
        }
    }

    /// Reads a snapshot as far as its consumers, if the origin permits that and they come early.
    private func readSnapshot(_ topic: TopicConfiguration) async throws -> ConsumerState? {
        let client = origin.jetStream.client
        let chunks = try await client.subscribe(client.makeInbox())
        defer { chunks.unsubscribe() }
        var request = JSONObject()
        request.set("deliver_subject", chunks.subject)
        let response = try await origin.jetStream.request(
            Endpoint.streamSnapshot.path(plan.name),
            Payload(request.bytes)
        )
        var decoder = SnapshotDecoder(
            topic: topic,
            state: try SnapshotState.table.decode(JSONObject(response.bytes)?["state"] ?? []),
            limits: .init(payload: MessageSize.highest, consumers: .max),
            now: Timestamp(UnixTime.now.nanoseconds)
        )
        var size = 0
        while size <= Self.snapshotBytesMax, let chunk = try await chunks.next(within: .seconds(5))
        {
            guard !chunk.payload.bytes.isEmpty else { return nil }
            chunk.payload.bytes.withUnsafeBytes { decoder.append($0) }
            size += chunk.payload.bytes.count
            while decoder.consumers == nil, try decoder.advance() != .needsInput {
                // The messages come first, and are too many to wait for.
                if decoder.hasMessages, plan.bytes > Self.snapshotBytesMax {
                    return decoder.consumers
                }
            }
            if let consumers = decoder.consumers { return consumers }
            if let reply = chunk.replyTo { try await client.publish(reply) }
        }
        return nil
    }
}
