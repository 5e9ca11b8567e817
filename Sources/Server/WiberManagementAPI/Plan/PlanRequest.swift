package import WiberBase
package import WiberJSON

/// The changes that a client is about to make in one account.
package struct PlanRequest: RequestDocument {
    package static let example = #"{"steps":[{"action":"delete_topic","topic":"orders"}]}"#

    private let steps: [PlanStep]

    package init(steps: [PlanStep]) { self.steps = steps }
}

/// One request to a route that changes a topic, a consumer or a schedule.
package struct PlanStep: Document {
    /// The route.
    package enum Action: String, NamedCases {
        case createTopic = "create_topic"
        case updateTopic = "update_topic"
        case setReplicas = "set_replicas"
        case deleteTopic = "delete_topic"
        case createConsumer = "create_consumer"
        case updateConsumer = "update_consumer"
        case deleteConsumer = "delete_consumer"
        case setSchedule = "set_schedule"
        case deleteSchedule = "delete_schedule"
    }

    package let action: Action
    package let topic: String
    /// The consumer to update or to delete.
    package let consumer: String?
    /// The schedule to set or to delete.
    package let schedule: String?
    /// The body that the route takes.
    package let body: JSONObject?

    package init(
        _ action: Action,
        topic: String,
        consumer: String?,
        schedule: String? = nil,
        body: JSONObject?
    ) {
        self.action = action
        self.topic = topic
        self.consumer = consumer
        self.schedule = schedule
        self.body = body
    }
}

/// The result of checking a plan.
package struct PlanVerdict: Document {
    /// The first step that would fail, and the failure of its route.
    package struct Refusal: Document {
        /// The position of the step, from 0.
        package let step: Int
        package let code: ErrorCode
        package let error: String

        package init(step: Int, _ failure: APIFailure) {
            self.step = step
            code = failure.code
            error = failure.error
        }
    }

    /// `null` if all steps would succeed.
    @Nullable package var refusal: Refusal?

    package init(_ refusal: Refusal?) { self.refusal = refusal }
}
