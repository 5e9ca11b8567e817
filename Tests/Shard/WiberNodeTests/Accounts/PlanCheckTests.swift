import Testing
import WiberAuth
import WiberBase
import WiberJetStream
import WiberJetStreamService
import WiberNode
import WiberShardContext

@Suite("The check of a plan")
struct PlanCheckTests {
    private static func create(
        _ name: String,
        _ edit: (inout TopicConfiguration) -> Void = { _ in }
    ) -> AdminCommand {
        var topic = TopicConfiguration(name: name, replicas: 1)
        edit(&topic)
        return .createTopic(topic)
    }

    private static func consumer(_ name: String, _ more: String = "") -> AdminCommand {
        let json =
            #"{"stream_name":"q","config":{"durable_name":"\#(name)","ack_policy":"explicit"\#(more)}}"#
        return .jetStream(subject: "CONSUMER.CREATE.q.\(name)", payload: Array(json.utf8))
    }

    /// Checks all steps, then performs them, and compares the failures; `true` marks a valid step.
    private func compare(
        _ steps: [(AdminCommand, Bool)],
        permissions: Permissions = Permissions()
    ) throws {
        let harness = NodeHarness.stream()
        let plans = try #require(harness.machines[0].core).plans
        var state = plans.begin(in: .global)
        state.permissions = permissions
        let verdicts = steps.map { command, _ -> String? in
            do { try plans.perform(command, in: &state) } catch {
                return (error as? CommandRefusal)?.text ?? (error as? APIError)?.text
            }
            return nil
        }
        #expect(verdicts.map { $0 == nil } == steps.map(\.1))
        for (step, verdict) in zip(steps, verdicts) {
            let outcome = try #require(harness.administer(at: 0, .restricted(permissions, step.0)))
            var real = outcome.refusal
            if case .message(let json) = outcome { real = APIError(response: json)?.text }
            #expect(real == verdict)
            harness.run(for: .seconds(1))
        }
    }

    @Test func `each change of a topic sees the earlier ones`() throws {
        let renamed = Self.create("new") { $0.subjects = ["old.a"] }
        try compare([
            (Self.create("old") { $0.subjects = ["old.*"] }, true), (renamed, false),
            (.deleteTopic(name: "old"), true), (renamed, true), (.deleteTopic(name: "old"), false),
            (.setReplicas(name: "new", 9), false),
            (Self.create("far") { $0.placement.tags = ["moon"] }, false),
        ])
    }

    @Test func `a work queue takes a consumer only after its rival is deleted`() throws {
        try compare([
            (Self.create("q") { $0.stream.retentionPolicy = .workQueue }, true),
            (Self.consumer("a"), true), (Self.consumer("b"), false),
            (Self.consumer("a", #","max_waiting":7"#), false),
            (.jetStream(subject: "CONSUMER.DELETE.q.a", payload: []), true),
            (Self.consumer("b", #","deliver_policy":"new""#), false), (Self.consumer("b"), true),
        ])
    }

    @Test func `a consumer gets the limits of a topic that the plan creates`() throws {
        try compare([
            (Self.create("q") { $0.stream.consumerAckPendingMax = 5 }, true),
            (Self.consumer("a", #","max_ack_pending":50"#), false), (Self.consumer("a"), true),
        ])
    }

    @Test func `permissions apply to the topics that the plan creates`() throws {
        let denied = SubjectRules(deny: ["secret.>"].compactMap { SubjectRule($0) })
        let steps = [
            (Self.create("q"), true), (Self.create("dead"), true),
            (Self.create("secret") { $0.subjects = ["secret.a"] }, true),
            (Self.consumer("a", #","metadata":{"wiber.dlq":"dead"}"#), true),
            (Self.consumer("b", #","metadata":{"wiber.dlq":"secret"}"#), false),
        ]
        try compare(steps, permissions: Permissions(publish: denied))
    }
}
