import Synchronization
import WiberAuth
import WiberBase
import WiberConfig
import WiberConsumer
import WiberJSON
import WiberJetStream
import WiberJetStreamService
import WiberManagementAPI
import WiberNIO
import WiberNode
import WiberNodeClient
import WiberOperations
import WiberSettings
import WiberShardContext

/// Reads the steps of a plan as their routes do, and lets the shard perform them on a copy.
final class Rehearsal: Sendable {
    private let host: ShardHost
    private let api: JetStreamCalls
    /// The request's task and the shard take turns with it, so neither waits for the lock.
    private let state: Mutex<PlannedState>
    /// The names of the schedules that earlier steps set or delete, by queue.
    private let replaced: Mutex<[String: Set<ByteString>]> = Mutex([:])

    /// Copies the current state of the caller's account.
    init(on host: ShardHost, api: JetStreamCalls) async throws {
        let caller = Caller.current
        try await host.administerForCaller(.confirmState).reply()
        var copy = try await host.inspect { $0.plans.begin(in: caller.account) }
        // A reader can make no change, so it checks a plan that another user will perform.
        if let user = caller.user, user.role != .reader { copy.permissions = user.permissions }
        self.host = host
        self.api = api
        state = Mutex(copy)
    }

    /// Returns the failure of a step's route, or performs the step; it throws if it cannot tell.
    func refusal(of step: PlanStep) async throws -> APIFailure? {
        if [.createConsumer, .updateConsumer, .deleteConsumer].contains(step.action) {
            try await loadConsumers(of: ByteString(step.topic))
        } else if step.action == .setSchedule || step.action == .deleteSchedule {
            try await loadSchedules(of: step.topic)
            try await loadSpace(for: step)
        }
        return try await refusal { try await perform(step) }
    }

    /// Does the same for the changes of one topic.
    func refusal(of changes: TopicChanges, in topic: String) async throws -> APIFailure? {
        try await refusal { try await perform(changes, in: topic) }
    }

    private func refusal(by body: () async throws -> Void) async throws -> APIFailure? {
        do {
            try await body()
            return nil
        } catch let refusal as CommandRefusal {
            return APIFailure(refusal.code, refusal.text)
        } catch {
            guard let failure = ClientError(reporting: error)?.failure else { throw error }
            return failure
        }
    }

    private func perform(_ step: PlanStep) async throws {
        let topic = try ConsumerRoutes.checked(step.topic, "topic")
        let body = step.body?.bytes ?? []
        let bodyMax = APICall<PlanRequest>.bodyMax
        guard body.count <= bodyMax else {
            throw APIFailure(.tooLong, "The settings exceed \(bodyMax) bytes. Shorten them.")
        }
        switch step.action {
        case .createTopic:
            try await perform(.createTopic(TopicRoutes.parse(body, with: TopicRequest.topic)))
        case .updateTopic:
            try await perform(TopicRoutes.parse(body, with: TopicRequest.changes), in: topic)
        case .setReplicas:
            try await perform(.setReplicas(name: topic, TopicReplicaCount(checking: body).replicas))
        case .deleteTopic: try await perform(.deleteTopic(name: topic))
        case .createConsumer: try await send(ConsumerRoutes.creation(body, topic: topic))
        case .updateConsumer:
            let name = try ConsumerRoutes.checked(step.consumer ?? "", "consumer")
            let edit = try ConsumerEditRoutes.edit(body)
            try await send(.info(topic: topic, consumer: name))
            let old = config(of: ByteString(name), in: ByteString(topic)) ?? JSONObject()
            try await send(edit.update(topic: topic, consumer: name, from: old, isWiber: true))
        case .deleteConsumer:
            let name = try ConsumerRoutes.checked(step.consumer ?? "", "consumer")
            try await send(ConsumerRequest(.consumerDelete, topic: topic, consumer: name))
        case .setSchedule, .deleteSchedule:
            let name = try ConsumerRoutes.checked(step.schedule ?? "", "schedule")
            let endpoint: Endpoint = step.action == .setSchedule ? .scheduleCreate : .scheduleDelete
            try await send(ConsumerRequest(endpoint, topic: topic, consumer: name, payload: body))
            replaced.withLock { _ = $0[topic, default: []].insert(ByteString(name)) }
        }
    }

    private func perform(_ changes: TopicChanges, in name: String) async throws {
        try await perform(.updateTopic(name: name, changes))
        // Further rules depend on a queue's jobs, which the copy lacks.
        let schedules: Set<ByteString> = replaced.withLock { $0[name] ?? [] }
        let command: AdminCommand = .checkQueue(name: name, changes, replaced: schedules)
        let outcome: AdminOutcome = try await host.administer(command, in: Caller.current.account)
        if case .failed(let code, let text) = outcome { throw CommandRefusal(code, text) }
    }

    private func send(_ request: ConsumerRequest) async throws {
        do {
            try await perform(.jetStream(subject: request.subject, payload: request.payload))
        } catch let error as APIError {
            throw request.failure(error) { _ in "Make a new plan." }
        }
    }

    private func perform(_ command: AdminCommand) async throws {
        try await host.inspect { [self] core in
            Result { try state.withLock { try core.plans.perform(command, in: &$0) } }
        }.get()
    }

    private func config(of consumer: ByteString, in topic: ByteString) -> JSONObject? {
        let settings = state.withLock { $0.consumers[topic]?[consumer]?.settings }
        return settings.flatMap { JSONObject($0.json(stream: topic)) }?.object("config")
    }

    /// Asks a topic's leader for its consumers, unless the copy has them.
    private func loadConsumers(of topic: ByteString) async throws {
        guard state.withLock({ $0.lacksConsumers(of: topic) }) else { return }
        var found: [ByteString: PlannedState.Consumer] = [:]
        let all = JetStreamCalls.Slice(topic: topic, isForEdit: true)
        for bytes in try await api.consumers(in: all).consumers {
            guard let consumer = JSONObject(bytes).flatMap(PlannedState.Consumer.init(listed:))
            else { throw APIFailure(.badReply, "The consumers of topic \(topic) cannot be read.") }
            found[consumer.settings.name] = consumer
        }
        state.withLock { $0.consumers[topic] = found }
    }

    /// Asks a queue's leader for its schedules, unless the copy has them.
    private func loadSchedules(of queue: String) async throws {
        guard state.withLock({ $0.lacksSchedules(of: ByteString(queue)) }) else { return }
        var (found, query) = (PlannedState.Schedules(), ScheduleQuery.brief)
        repeat {
            let page = try SchedulePage.table.decode(await list(query, in: queue).bytes)
            for schedule in page.schedules { found.settings[schedule.name] = schedule.settings }
            query.after = page.next
        } while !query.after.isEmpty
        state.withLock { $0.schedules[ByteString(queue)] = found }
    }

    /// Asks a queue's leader whether the schedule of a step fits, unless the copy can tell.
    private func loadSpace(for step: PlanStep) async throws {
        let queue = ByteString(step.topic)
        // The step itself reports an invalid body.
        guard let new = try? ScheduleRequest.table.decode(step.body?.bytes ?? []),
            let query = state.withLock({ $0.spaceQuery(for: new, in: queue) })
        else { return }
        let response = try await list(query, in: step.topic)
        state.withLock { $0.note(response, to: query, in: queue) }
    }

    private func list(_ query: ScheduleQuery, in queue: String) async throws -> JSONObject {
        let payload = ScheduleQuery.table.encode(query)
        return try await api.call(
            ConsumerRequest(.scheduleList, topic: queue, consumer: nil, payload: payload)
        )
    }
}
