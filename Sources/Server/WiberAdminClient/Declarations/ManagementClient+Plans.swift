import WiberBase
import WiberJSON
package import WiberManagementAPI
import WiberNodeClient

extension ManagementClient {
    /// Asks the node whether these steps would succeed.
    package func check(_ steps: [PlanStep]) async throws -> PlanVerdict {
        let deadline = ContinuousClock.now + .seconds(Self.readWait)
        while true {
            do {
                let reply = try await call(API.plans.check, body: PlanRequest(steps: steps))
                let verdict = try reply.value
                if let refusal = verdict.refusal, !steps.indices.contains(refusal.step) {
                    throw ClientError.unexpected(reply.text)
                }
                return verdict
            } catch ClientError.failed(.overloaded, _) where .now < deadline {
                try await Task.sleep(for: .milliseconds(300))
            }
        }
    }

    /// Sends a step to its route, which refuses an edit that can delete data unless `isConfirmed`.
    package func perform(_ step: PlanStep, isConfirmed: Bool) async throws {
        let topic = step.topic
        let consumer = step.consumer ?? ""
        let body = step.body ?? JSONObject()
        let query: [String: String?] = ["confirm": isConfirmed ? "true" : nil]
        switch step.action {
        case .createTopic: try await call(API.topics.create, body: TopicCreation(body))
        case .updateTopic:
            try await call(API.topics.update, topic, query: query, body: TopicEdit(body))
        case .setReplicas:
            try await call(API.topics.replicas, topic, body: TopicReplicaCount(json: body.bytes))
        case .deleteTopic: try await call(API.topics.delete, topic)
        case .createConsumer:
            try await call(API.consumers.create, topic, body: ConsumerCreation(settings: body))
        case .updateConsumer:
            try await call(
                API.consumers.edit,
                topic,
                consumer,
                query: query,
                body: ConsumerUpdate(settings: body)
            )
        case .deleteConsumer: try await call(API.consumers.delete, topic, consumer)
        case .setSchedule:
            let settings = try ScheduleConfig(json: body.bytes)
            try await call(API.schedules.set, topic, step.schedule ?? "", body: settings)
        case .deleteSchedule: try await call(API.schedules.delete, topic, step.schedule ?? "")
        }
    }
}
