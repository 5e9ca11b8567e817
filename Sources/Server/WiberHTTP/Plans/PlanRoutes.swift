import Hummingbird
import WiberBase
import WiberJSON
import WiberManagementAPI
import WiberNIO

/// The route that checks the plan of `wiber apply` (docs/design/metadata.md#checking-a-plan).
struct PlanRoutes: Sendable {
    private static let bodyMax = 8 << 20
    private static let stepsMax = 50_000
    /// The time after which no further step is checked, which is less than a command waits.
    private static let timeMax = Duration.seconds(35)

    let host: ShardHost
    let api: JetStreamCalls
    /// Each check has a copy of the table of topics.
    private let calls = CallLimit(4)

    func add(to router: APIRouter) {
        router.respond(to: API.plans.check) { call in
            let body = try await call.bytes(upTo: Self.bodyMax)
            return try await calls.respond { .json(try await check(Self.steps(in: body)).json) }
        }
    }

    private func check(_ steps: [[UInt8]]) async throws -> PlanVerdict {
        let deadline = ContinuousClock.now + Self.timeMax
        let rehearsal = try await Rehearsal(on: host, api: api)
        for (index, bytes) in steps.enumerated() {
            guard .now < deadline else {
                throw APIFailure(
                    .tooLong,
                    "The time was up after \(index) of \(steps.count) steps. Send fewer changes at once."
                )
            }
            if let failure = try await rehearsal.refusal(of: Self.step(bytes, at: index)) {
                return PlanVerdict(.init(step: index, failure))
            }
        }
        return PlanVerdict(nil)
    }

    /// Splits a body into its steps, because a tree of all its values could take gigabytes.
    private static func steps(in body: [UInt8]) throws -> [[UInt8]] {
        try body.withUnsafeBytes { bytes in
            var json = JSONReader(bytes)
            var steps: [[UInt8]] = []
            do throws(JSONError) {
                guard try json.openObject(), try json.name() == "steps", !json.takeNull() else {
                    throw json.error("a list of steps")
                }
                try json.array { json throws(JSONError) in
                    guard steps.count < stepsMax else {
                        throw json.error("at most \(stepsMax) steps")
                    }
                    steps.append(Array(try json.rawValue()))
                }
                guard try !json.nextField() else { throw json.error("no other field") }
                try json.end()
            } catch {
                throw invalid("Invalid request body: \(error).")
            }
            return steps
        }
    }

    private static func step(_ bytes: [UInt8], at index: Int) throws -> PlanStep {
        guard bytes.count <= 2 * APICall<PlanRequest>.bodyMax else {
            throw APIFailure(.tooLong, "Step \(index) is longer than any request may be.")
        }
        guard let fields = JSONObject(bytes), let topic = fields.text("topic"),
            let action = fields.text("action").flatMap({ PlanStep.Action(rawValue: $0) }),
            Set(fields.names).isSubset(of: ["action", "topic", "consumer", "schedule", "body"])
        else { throw invalid("Step \(index) is invalid.") }
        return PlanStep(
            action,
            topic: topic,
            consumer: fields.text("consumer"),
            schedule: fields.text("schedule"),
            body: fields.object("body")
        )
    }

    private static func invalid(_ text: String) -> APIFailure {
        APIFailure(.badArguments, "\(text) Example: \(PlanRequest.example)")
    }
}
