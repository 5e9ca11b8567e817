import WiberAuth
import WiberBase
import WiberCluster
import WiberJSON
import WiberJetStream
import WiberMeta
import WiberReplica
import WiberShardContext

/// Answers the requests about all streams, once this node's list of topics is current.
final class StreamCatalog {
    private static let namesPerPage = 1_024
    private static let streamsPerPage = 256
    /// The length of the longest subject that a stream can have, in bytes.
    private static let filterLengthMax = 4_096

    private let shard: ShardContext
    private let groups: GroupTable
    private let meta: MetaStore
    private let lookups: StreamLookups
    private let quotas: AccountQuotas
    private let responder: Responder
    private let describer: StreamDescriber
    let versions: TopicVersions

    init(_ lower: JetStreamDependencies, _ responder: Responder, _ describer: StreamDescriber) {
        shard = lower.shard
        groups = lower.replicas.groups
        meta = lower.cluster.meta
        lookups = lower.lookups
        quotas = lower.cluster.quotas
        self.responder = responder
        self.describer = describer
        versions = TopicVersions(lower)
    }

    func describeAccount(_ request: APIRequest) {
        respond(to: request) { [unowned self] json in
            shard.work.charge(steps: 8 * groups.count)
            let account = AccountInfo(
                usage: quotas.usage(of: request.account),
                limits: shard.accounts[request.account]?.jetStream ?? JetStreamLimits(),
                topicsMax: shard.limits.clients.topics,
                requests: responder.counts[request.account] ?? (0, 0)
            )
            account.write(domain: shard.configuration.jetStream.domain, into: &json)
        }
    }

    /// Answers `STREAM.NAMES` or `STREAM.LIST`.
    func list(
        _ request: APIRequest,
        _ query: StreamListRequest,
        for permissions: Permissions?
    ) throws(APIError) {
        guard query.subject.utf8.count <= Self.filterLengthMax else { throw .badRequest }
        if query.wantsVersions, query.listsHidden, request.endpoint == .streamNames {
            return listVersions(request, query, for: permissions)
        }
        respond(to: request) { [unowned self] json in
            let slots = sortedSlots(of: request.account, capturing: query.subject).filter { slot in
                (query.listsHidden || !groups[slot].configuration.isHidden)
                    && query.after.utf8.lexicographicallyPrecedes(groups[slot].nameBytes)
            }
            if query.listsHidden { writeRole(of: request.account, for: permissions, into: &json) }
            let offset = min(max(0, Int(query.offset)), slots.count)
            let isNames = request.endpoint == .streamNames
            let limit = isNames ? Self.namesPerPage : Self.streamsPerPage
            let page = slots[offset...].prefix(limit)
            StreamResponse.writePage(total: slots.count, offset: offset, limit: limit, into: &json)
            guard isNames else { return writeInfos(page, into: &json) }
            writeNames(page.map { groups[$0].configuration.name }, into: &json)
        }
    }

    private func listVersions(
        _ request: APIRequest,
        _ query: StreamListRequest,
        for permissions: Permissions?
    ) {
        versions.prepare(request.account) { [unowned self] replies in
            respond(to: request) { [unowned self] json in
                writeRole(of: request.account, for: permissions, into: &json)
                let page = versions.page(
                    for: query,
                    in: request.account,
                    replies,
                    limit: Self.namesPerPage
                )
                StreamNames.table.write(page, into: &json)
            }
        }
    }

    private func writeRole(
        of account: AccountName,
        for permissions: Permissions?,
        into json: inout JSONWriter
    ) {
        let role = meta.state.role(of: account)
        json.field("wiber_protocol", StreamNames.currentProtocol)
        json.object("wiber_role") { AccountRole.table.write(role, into: &$0) }
        let mayClose = !shard.filePolicy.protectsData || permissions?.grants(.close) == true
        json.field("wiber_may_close", mayClose)
        var users = UserSummary()
        users.count = UInt64(meta.state.users.usage(of: account).count)
        if permissions?.grants(.copyUsers) == true {
            users.isReadable = true
            users.version = meta.userJournal.version(of: account)
        }
        let settings = shard.remotes.filter { $0.account == account }.map(\.storedUsers)
        users.areSeparated =
            role.users.areCopies && settings.contains(.ignored)
            && !settings.contains(where: \.copies)
        guard users != UserSummary() else { return }
        json.object("wiber_users") { UserSummary.table.write(users, into: &$0) }
    }

    private func writeNames(_ page: [ByteString], into json: inout JSONWriter) {
        json.key("streams")
        guard !page.isEmpty else { return json.null() }
        json.array(page) { $0.string($1) }
    }

    private func writeInfos(_ page: ArraySlice<GroupSlot>, into json: inout JSONWriter) {
        json.array("streams", page) { json, slot in
            guard json.bytes.count < StreamInfo.pageBytesMax else { return }
            json.object { describer.write(describer.info(slot), into: &$0) }
        }
    }

    private func topicSlots(of account: AccountName) -> [GroupSlot] {
        shard.work.charge(steps: 8 * groups.count)
        return groups.indices.filter {
            $0 != .meta && !groups[$0].isVacant && groups[$0].account == account
        }
    }

    /// Returns the topics with a subject that overlaps `subject`, or all if it is empty, by name.
    private func sortedSlots(of account: AccountName, capturing subject: ByteString) -> [GroupSlot]
    {
        let pattern = SubjectPattern(subject)
        return topicSlots(of: account).filter { slot in
            subject.isEmpty
                || groups[slot].configuration.subjects.contains {
                    shard.work.charge(bytes: 256 + 8 * ($0.utf8.count + subject.utf8.count))
                    return SubjectPattern($0).overlaps(pattern)
                }
        }
        .sorted { groups[$0].nameBytes.lexicographicallyPrecedes(groups[$1].nameBytes) }
    }

    private func respond(to request: APIRequest, _ body: @escaping (inout JSONWriter) -> Void) {
        lookups.lookUp { [responder] result in
            switch result {
            case .current:
                responder.scheduler.submit(request) { isAdmitted in
                    guard isAdmitted else { return responder.fail(request, .tooManyRequests) }
                    responder.respond(to: request, body)
                }
            case .busy: responder.fail(request, .tooManyRequests)
            case .late: responder.fail(request, .unavailable)
            }
        }
    }
}
