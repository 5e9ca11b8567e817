import WiberAuth
package import WiberBase
import WiberBroker
import WiberCluster
import WiberConsumer
import WiberJetStream
import WiberMeta
import WiberReplica
package import WiberShardContext

/// Performs commands on a copy of the state, with the rules of the real ones
/// (docs/design/metadata.md#checking-a-plan).
///
/// The caller keeps the copy, so the shard has no state for a plan, and is free between its steps.
package struct PlanChecker {
    private let shard: ShardContext
    private let groups: GroupTable
    private let cluster: Cluster
    private let admin: AdminService

    init(_ lower: JetStreamDependencies) {
        shard = lower.shard
        groups = lower.replicas.groups
        cluster = lower.cluster
        admin = lower.broker.admin
    }

    /// Returns the state before the first step.
    package func begin(in account: AccountName) -> PlannedState {
        PlannedState(account, cluster.meta.state, at: cluster.meta.cursor.index)
    }

    /// Checks the change of a topic or a consumer, and makes it in `state`.
    ///
    /// - Throws: `CommandRefusal`, or the `APIError` of a JetStream request.
    package func perform(_ command: AdminCommand, in state: inout PlannedState) throws {
        try authorize(command, in: state)
        guard case .jetStream(let subject, let payload) = command else {
            return state.apply(try proposal(for: command, in: state))
        }
        let whole: [UInt8] = Array((Endpoint.apiRoot + subject).utf8)
        guard let request = APIRequest(whole, payload, in: state.account) else {
            throw APIError.badRequest
        }
        try perform(request, in: &state)
    }

    private func authorize(_ command: AdminCommand, in state: PlannedState) throws {
        guard !state.permissions.isUnrestricted else { return }
        var access = TopicAccess(state.permissions, groups, in: state.account)
        access.planned = state.meta
        do { try access.check(command) } catch { throw CommandRefusal(.forbidden, error.text) }
    }

    private func proposal(for command: AdminCommand, in state: PlannedState) throws -> MetaCommand {
        let group = command.topic.flatMap { state.record(of: ByteString($0)) }?.group
        return try cluster.meta.rehearse(on: state.meta) { () throws(CommandRefusal) in
            try cluster.commands.rules.proposal(
                for: admin.metaCommand(for: command, on: group, in: state.account)
            )
        }
    }

    private func perform(_ request: APIRequest, in state: inout PlannedState) throws(APIError) {
        guard let topic = state.record(of: request.stream)?.configuration else {
            throw .streamNotFound
        }
        if request.endpoint.isScheduleRequest {
            let known = state.schedules[topic.name] ?? PlannedState.Schedules()
            var stored = known.settings
            shard.work.charge(steps: stored.count)
            try ScheduleAPI.rehearse(request, in: topic, on: &stored, shard) {
                known.hasSpace(for: $0) && !isStorageFull(for: topic)
            }
            state.schedules[topic.name]?.settings = stored
        } else if request.endpoint == .consumerCreate {
            let new = try admit(request, to: topic, among: state.consumers[topic.name] ?? [:])
            state.consumers[topic.name]?[request.consumer] = new
        } else if state.consumers[topic.name]?[request.consumer] == nil {
            throw .consumerNotFound
        } else if request.endpoint == .consumerDelete {
            try QueueRules(topic).check(request.endpoint)
            state.consumers[topic.name]?[request.consumer] = nil
        }
    }

    /// Checks a new or changed consumer, and returns it.
    func admit(
        _ request: APIRequest,
        to topic: TopicConfiguration,
        among all: [ByteString: PlannedState.Consumer]
    ) throws(APIError) -> PlannedState.Consumer {
        let limits = cluster.quotas.limits(in: topic.account, replicas: topic.replicas)
        let admission = ConsumerAdmission(
            topic: topic,
            meter: shard.work,
            hasMemory: all.values.allSatisfy(\.hasMemory),
            isStorageFull: { isStorageFull(for: topic) },
            otherFilters: { name in
                all.keys.sorted().compactMap { $0 == name ? nil : all[$0]?.settings.filters }
            }
        )
        let wanted = try admission.parse(
            request,
            ackPendingMax: limits?.ackPending
        ) { all[$0]?.settings }
        guard var consumer = all[wanted.configuration.name] else {
            try admission.check(
                new: wanted.configuration,
                action: wanted.action,
                besides: all.count,
                isStandby: topic.isInert
            ) { $0 <= limits?.consumers ?? .max }
            return PlannedState.Consumer(wanted.configuration)
        }
        guard let new = try admission.update(of: consumer.settings, by: wanted) else {
            return consumer
        }
        try admission.check(new, replacing: consumer.settings, waitingCount: consumer.waitingCount)
        {
            consumer.isPushBound
        }
        consumer.settings = new
        return consumer
    }

    private func isStorageFull(for topic: TopicConfiguration) -> Bool {
        cluster.quotas.space(of: topic)?.isFull == true
    }
}
