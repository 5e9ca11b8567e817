import WiberBackup
import WiberBase
import WiberBroker
import WiberCluster
import WiberConsumer
import WiberJetStream
import WiberMeta
import WiberReplica
import WiberShardContext
import WiberTopic

/// Answers `STREAM.EXPORT` on the leader, from the same source as a backup
/// (docs/design/standby.md#following-a-primary).
final class StreamExporter {
    private struct Waiting {
        let request: APIRequest
        let query: ExportRequest
        let deadline: Instant
    }

    private static let waitMax = Instant.Span.seconds(5)
    /// The maximum number of requests that wait for one topic.
    private static let waitingMax = 16

    private let shard: ShardContext
    private let groups: GroupTable
    private let meta: MetaStore
    private let backups: Backups
    private let consumerLog: ConsumerLog
    private let fences: LogFences
    private let responder: Responder

    private var waiting: [GroupSlot: [Waiting]] = [:]
    private var wholes: [(name: UInt64, group: GroupID, session: UInt64)] = []

    init(_ lower: JetStreamDependencies, _ responder: Responder) {
        (shard, groups, meta) = (lower.shard, lower.replicas.groups, lower.cluster.meta)
        (backups, consumerLog) = (lower.broker.backups, lower.broker.consumerLog)
        fences = lower.broker.logFences
        self.responder = responder
    }

    func begin(_ request: APIRequest, _ query: ExportRequest, _ slot: GroupSlot) throws(APIError) {
        guard !groups[slot].configuration.isRestoring else {
            throw APIError(503, 10_118, "The topic is being restored on the primary.")
        }
        guard max(query.from, query.removedFrom) < ImportedMessage.numberEnd else {
            throw .badRequest
        }
        if !query.isOutline, query.backup > 0 { return try sendBlock(request, query, slot) }
        guard query.isOutline || query.from > 0 else { throw .badRequest }
        guard !isReady(query, slot), waiting[slot]?.count ?? 0 < Self.waitingMax else {
            return answer(request, query, slot)
        }
        let entry = Waiting(request: request, query: query, deadline: shard.now + Self.waitMax)
        waiting[slot, default: []].append(entry)
    }

    /// Returns whether a part has a message, or an outline is final, if the request waits for that.
    private func isReady(_ query: ExportRequest, _ slot: GroupSlot) -> Bool {
        guard query.isOutline else { return !query.waits || Sequence(query.from) != end(slot) }
        guard query.frozenSince > 0 else { return true }
        let group = groups[slot]
        let role = meta.state.role(of: group.account)
        groups.retryLater(slot)
        guard role.version >= query.frozenSince, group.configuration.isDormant
        else { return false }
        // A standby's copier confirms its metadata, so it needs no fence.
        guard role.state == .promoting, !role.isDemoted else { return fences.settle(slot) }
        return group.applied == group.lastEntry.index
    }

    private func answer(_ request: APIRequest, _ query: ExportRequest, _ slot: GroupSlot) {
        guard query.isOutline else {
            let part = Backups.Part(
                from: Sequence(query.from),
                hasDeleted: !query.omitsDeleted,
                size: query.size
            )
            return backups.beginPart(collect(for: request, after: []), part, slot)
        }
        guard isReady(query, slot), let page = try? outline(query, slot) else {
            return responder.fail(request, .unavailable)
        }
        responder.respond(to: request, blocks: page)
    }

    private func end(_ slot: GroupSlot) -> Sequence {
        groups.withTopic(slot) { $0.appliedNextSequence }
    }

    // MARK: Outlines

    private func outline(_ query: ExportRequest, _ slot: GroupSlot) throws(APIError) -> [UInt8] {
        guard let consumers = consumerLog.consumers(slot) else { throw .unavailable }
        let (group, contents) = (groups[slot], groups[slot].topic.contents)
        var page = OutlineBlock(sequences: contents.firstSequence..<contents.nextSequence)
        page.identity = meta.identity(of: group.id)
        var settings = group.configuration.portable
        settings.fork = group.configuration.fork
        let digest = TopicVersions.digest(of: settings, page.identity, shard)
        page.version = TopicVersions.version(digest, at: group.applied)
        guard page.version != query.known else { return page.encoded }
        if !query.isContinuation { page.configuration = settings }
        if !query.isContinuation || query.removedFrom > 0 {
            let most = OutlineBlock.removedMax
            page.removed = contents.removedRuns(from: Sequence(query.removedFrom), most: most)
            if page.removed.count == most { page.nextRemoved = page.removed[most - 1].upperBound }
        }
        if !query.isContinuation || !query.consumersFrom.isEmpty {
            let (records, end) = consumers.page(from: query.consumersFrom)
            page.consumers = .init(start: query.consumersFrom, end: end, records: records)
            shard.work.charge(steps: 4 * consumers.count + records.count / 16)
        }
        shard.work.charge(steps: page.removed.count)
        return page.encoded
    }

    // MARK: Parts

    /// Answers the requests that have waited for a topic's next message, or for its last entry.
    func endTurn(of slot: GroupSlot) {
        guard !waiting.isEmpty, let entries = waiting.removeValue(forKey: slot) else { return }
        for entry in entries {
            if entry.deadline <= shard.now || isReady(entry.query, slot) {
                answer(entry.request, entry.query, slot)
            } else {
                waiting[slot, default: []].append(entry)
            }
        }
    }

    func sweep() {
        let late = waiting.filter { $0.value.first?.deadline ?? .zero <= shard.now }
        for slot in late.keys.sorted() { endTurn(of: slot) }
    }

    func stopLeading(_ slot: GroupSlot) {
        guard !waiting.isEmpty else { return }
        for entry in waiting.removeValue(forKey: slot) ?? [] {
            responder.fail(entry.request, .unavailable)
        }
    }

    /// Returns the token of a command whose block is added to the response.
    private func collect(for request: APIRequest, after earlier: [UInt8]) -> UInt64 {
        shard.commandToken { [unowned self] outcome in
            guard case .block(let session, let block, let isLast) = outcome else {
                return fail(request, outcome)
            }
            shard.work.charge(bytes: 4 * block.count)
            guard !isLast else { return responder.respond(to: request, blocks: earlier + block) }
            backups.read(collect(for: request, after: earlier + block), session)
        }
    }

    private func fail(_ request: APIRequest, _ outcome: AdminOutcome) {
        guard let text = outcome.refusal else {
            return responder.fail(request, .unavailable)
        }
        responder.fail(request, .snapshotFailed(text))
    }

    // MARK: Whole backups

    private func sendBlock(
        _ request: APIRequest,
        _ query: ExportRequest,
        _ slot: GroupSlot
    ) throws(APIError) {
        let group = groups[slot].id
        let known = wholes.first { $0.name == query.backup && $0.group == group }?.session
        guard (known == nil) == (query.block == 0) else {
            throw .snapshotFailed("The leader of \(request.stream) has changed. Try again.")
        }
        if query.block < 0, let known { return backups.end(known) }
        let token = shard.commandToken { [unowned self] outcome in
            guard case .block(let session, let block, _) = outcome else {
                return fail(request, outcome)
            }
            if known == nil {
                wholes =
                    wholes.filter { backups.isOpen($0.session) } + [(query.backup, group, session)]
            }
            responder.respond(to: request, blocks: block)
            backups.didHandOver(session)
        }
        if let known { backups.read(token, known) } else { backups.begin(token, of: group) }
    }
}
