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
        }
        do {
            try await perform(step)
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
            let changes = try TopicRoutes.parse(body, with: TopicRequest.changes)
            try await perform(.updateTopic(name: topic, changes))
            try await checkQueue(topic, changes)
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

    /// Applies the rules that depend on a queue's jobs and schedules, which the copy lacks.
    private func checkQueue(_ name: String, _ changes: TopicChanges) async throws {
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
        for bytes in try await api.consumers(in: JetStreamCalls.Slice(topic: topic)).consumers {
            guard let info = JSONObject(bytes), let config = info["config"],
                let settings = try? ConsumerCreateRequest.reportedSettings(config)
            else { throw APIFailure(.badReply, "The consumers of topic \(topic) cannot be read.") }
            found[settings.name] = .init(settings, isPushBound: info.flag("push_bound") == true)
        }
        state.withLock { $0.consumers[topic] = found }
    }
}
