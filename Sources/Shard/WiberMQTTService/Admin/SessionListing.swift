import WiberBase
import WiberJSON
import WiberJetStream
import WiberMQTT
import WiberShardContext

/// Reads one page of the list of sessions from their topic, so that no node keeps it in memory.
///
/// The order is that of the last change. A session that changes while a caller pages through the
/// list may therefore appear twice, but is never left out.
final class SessionListing {
    /// The reads after which a search returns what it has found, with the position to continue at.
    private static let readsMax = 64
    private static let timeout = Instant.Span.seconds(8)

    private struct Row {
        let record: SessionRecord
        let id: ArraySlice<UInt8>
        /// The messages that wait, and those that were dropped; `nil` if they are not known.
        var counts: (queued: UInt64, dropped: UInt64)?
    }

    private let space: MQTTSpace
    private let prefix: [UInt8]
    private let isOfflineOnly: Bool
    private let limit: Int
    private let deadline: Instant
    private let completion: (AdminOutcome) -> Void
    private var rows: [Row] = []
    private var readCount = 0

    init(
        prefix: [UInt8],
        isOfflineOnly: Bool,
        limit: Int,
        in space: MQTTSpace,
        completion: @escaping (AdminOutcome) -> Void
    ) {
        self.space = space
        self.prefix = prefix
        self.isOfflineOnly = isOfflineOnly
        self.limit = limit
        self.completion = completion
        deadline = space.context.shard.now + Self.timeout
    }

    /// The JSON of a page whose `rows` are JSON objects.
    static func page(_ rows: [[UInt8]], total: Int, next: UInt64?) -> AdminOutcome {
        var json = JSONWriter()
        json.object { json in
            json.array("sessions", rows) { $0.rawValue($1) }
            json.field("total", UInt64(max(total, rows.count)))
            if let next { json.field("next", next) }
        }
        return .message(json.bytes)
    }

    func read(from start: UInt64) {
        readCount += 1
        space.store.page(
            of: .sessions,
            matching: SessionLease.subjectPrefix + "*".utf8,
            from: start,
            until: deadline
        ) { [self] result in
            switch result {
            case .success(let (messages, hasMore)): add(messages, from: start, hasMore: hasMore)
            case .failure(let error): completion(.failed(.noLeader, error.text))
            }
        }
    }

    private func add(_ messages: [JetStreamReply], from start: UInt64, hasMore: Bool) {
        var next = start
        for message in messages {
            guard let sequence = message.number(.sequence),
                let subject = message.value(of: .subject)
            else { continue }
            next = sequence + 1
            space.context.shard.work.charge(bytes: 4_096 + 32 * message.payload.count)
            guard let record = SessionRecord.decode(message.payload),
                record.clientID.starts(with: prefix), !isOfflineOnly || record.endedAt != nil
            else { continue }
            guard rows.count < limit else { return finish(next: sequence) }
            rows.append(
                Row(record: record, id: subject.dropFirst(SessionLease.subjectPrefix.count))
            )
        }
        guard hasMore else { return finish(next: nil) }
        guard readCount < Self.readsMax, space.context.shard.now < deadline else {
            return finish(next: next)
        }
        read(from: next)
    }

    /// Asks the consumers of the sessions for their counts, and then answers.
    private func finish(next: UInt64?) {
        var pendingCount = 1
        func didCount() {
            pendingCount -= 1
            guard pendingCount == 0 else { return }
            let encoded = rows.map(Self.encode)
            space.context.shard.work.charge(formatted: encoded.reduce(0) { $0 + $1.count })
            completion(Self.page(encoded, total: space.monitor.sessionCount, next: next))
        }
        for (index, row) in rows.enumerated() where row.record.hasConsumer {
            pendingCount += 1
            let name = SessionConsumers.name(ofSession: row.record.id)
            let endpoint = Endpoint.consumerInfo.path(MQTTTopic.messages.name, name)
            space.store.call(endpoint, [], until: space.context.shard.now) { [self] result in
                if case .success(let info) = result {
                    func count(_ field: String) -> UInt64 {
                        APIFailure.number(at: [field], in: info) ?? 0
                    }
                    let queued = count("num_pending") &+ count("num_ack_pending")
                    rows[index].counts = (queued, count("wiber_dropped"))
                }
                didCount()
            }
        }
        didCount()
    }

    private static func encode(_ row: Row) -> [UInt8] {
        let (record, id) = (row.record, row.id)
        func text(_ bytes: some Collection<UInt8>) -> String {
            String(decoding: bytes, as: UTF8.self)
        }
        func time(_ milliseconds: UInt64) -> Timestamp { Timestamp(milliseconds &* 1_000_000) }
        var json = JSONWriter()
        json.object { json in
            json.field("id", text(id))
            json.field("client_id", text(record.clientID))
            if !record.user.isEmpty { json.field("user", text(record.user)) }
            json.field("connected", record.endedAt == nil)
            json.field("node", text(record.nodeName))
            json.field("persistent", record.isPersistent)
            if record.isPersistent {
                json.field("subscriptions", UInt64(record.subscriptions.count))
            }
            if record.expiry != .max { json.field("expiry_seconds", UInt64(record.expiry)) }
            if let end = record.endedAt {
                json.field("disconnected_at", time(end))
                if record.expiry != .max {
                    json.field("expires_at", time(max(end, record.expiresAt)))
                }
            }
            json.field("will", record.will != nil)
            if record.hasConsumer {
                json.field("consumer", SessionConsumers.name(ofSession: record.id))
            }
            if let (queued, dropped) = row.counts {
                json.field("queued", queued)
                json.field("dropped", dropped)
            }
        }
        return json.bytes
    }
}
