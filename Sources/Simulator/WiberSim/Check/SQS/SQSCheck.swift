/// A check of the scenario `sqs` (docs/design/sqs.md#invariants).
enum SQSCheck: String {
    case sends = "SQS sends"
    case contents = "SQS contents"
    case deletes = "SQS deletes"
    case counts = "SQS counts"
    case groups = "SQS groups"
    case signatures = "SQS signatures"
    case keys = "SQS access keys"
    case elections = "SQS elections"
    case responses = "SQS responses"
    case liveness = "SQS liveness"

    /// Records a violation unless `condition` holds.
    func require(_ condition: Bool, _ text: @autoclosure () -> String, _ world: World) {
        guard !condition else { return }
        world.checker.now = world.now
        world.checker.require(false, rawValue, text())
    }
}
