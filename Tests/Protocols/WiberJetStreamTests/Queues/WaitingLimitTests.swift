import Testing
import WiberBase
import WiberConsumer
import WiberJSON

@testable import WiberJetStream

@Suite("The limit on a queue's max_waiting")
struct WaitingLimitTests {
    private func workers(of plan: QueuePlan) throws -> ConsumerConfiguration {
        let request = try #require(plan.requests.last)
        return try ConsumerCreateRequest(
            payload: request.payload,
            endpoint: .consumerCreate,
            stream: "mail",
            consumer: "workers",
            filter: "",
            topic: plan.topic
        ).configuration
    }

    @Test func `a plan refuses more waiting pulls than a consumer can have`() throws {
        var plan = try QueuePlan("mail", ["max_waiting": "65536"])
        #expect(throws: QueuePlan.Invalid.self) { try QueuePlan("mail", ["max_waiting": "65537"]) }
        #expect(throws: QueuePlan.Invalid.self) { try plan.change(["max_waiting": "65537"]) }
    }

    @Test func `the server refuses them for a new and for a changed consumer`() throws {
        let plan = try QueuePlan("mail", ["max_waiting": "65536"])
        let (rules, old) = (QueueRules(plan.topic), try workers(of: plan))
        try rules.check(old, replacing: nil)
        var new = old
        new.pull.waitingMax = 65_537
        #expect(throws: APIError.self) { try rules.check(new, replacing: nil) }
        #expect(throws: APIError.self) { try rules.check(new, replacing: old) }
    }

    @Test func `a stored queue with a higher value can be restored and edited`() throws {
        let standard = try QueuePlan("mail")
        var consumer = standard.consumer
        consumer["max_waiting"] = Array("100000".utf8)
        var plan = QueuePlan(topic: standard.topic, consumer: consumer)
        let (rules, stored) = (QueueRules(plan.topic), try workers(of: plan))
        try rules.check(stored)

        try plan.change(["attempts": "3", "max_waiting": "100000"])
        let edited = try workers(of: plan)
        try rules.check(edited, replacing: stored)
        #expect(edited.pull.waitingMax == 100_000 && edited.deliveriesMax == 3)
    }
}
