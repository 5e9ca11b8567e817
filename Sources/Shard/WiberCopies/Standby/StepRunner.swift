import WiberBase
import WiberCluster
import WiberDelivery

/// Runs a step for each of many topics, a few at a time, whenever its routine runs.
final class StepRunner {
    /// A step for one topic, which calls its argument at its end.
    typealias Step = (@escaping () -> Void) -> Void

    /// The number of steps that run at once.
    private static let runningMax = 16

    private let context: CopyContext
    private let wake: () -> Void

    private var steps: ArraySlice<Step> = []
    private var runningCount = 0
    /// The work that follows once all steps have ended.
    private var next: (() -> Void)?

    init(_ context: CopyContext, wake: @escaping () -> Void) {
        self.context = context
        self.wake = wake
    }

    /// The time after which the routine must run again, even if nothing wakes it.
    var pause: Instant.Span { .milliseconds(steps.isEmpty || runningCount > 0 ? 500 : 5) }

    /// Starts the steps.
    ///
    /// - Precondition: All earlier steps have ended.
    func perform(_ new: [Step], then next: @escaping () -> Void) {
        steps = new[...]
        self.next = next
        wake()
    }

    func run() {
        // The commands of operators and clients have the same limit.
        while runningCount < Self.runningMax, context.scheduler.hasBudget,
            context.lower.cluster.commands.taskCount < CommandRouter.tasksMax / 2,
            let step = steps.popFirst()
        {
            runningCount += 1
            context.scheduler.charge(steps: 64)
            step { [weak self] in
                self?.runningCount -= 1
                self?.wake()
            }
        }
        if steps.isEmpty, runningCount == 0, let next = next.take() { next() }
    }

    func close() {
        steps = []
        next = nil
    }
}
