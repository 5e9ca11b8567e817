import NIOCore
import WiberBase

/// A timer on an event loop, which never runs an action that was replaced or canceled.
///
/// NIO takes due tasks in batches, and runs a task that is canceled within its batch. Such a task
/// would start a second chain of turns, and the two chains would keep NIO from polling its sockets.
///
/// SAFETY: only the loop's thread uses a timer.
final class LoopTimer: @unchecked Sendable {
    /// The deadline of the action that has yet to run, if there is one.
    private(set) var deadline: Instant?

    private var task: Scheduled<Void>?
    private var generation: UInt64 = 0

    /// Runs `action` after `delay`, instead of any earlier action.
    func set(
        _ deadline: Instant,
        after delay: TimeAmount,
        on loop: any EventLoop,
        _ action: @escaping @Sendable () -> Void
    ) {
        cancel()
        self.deadline = deadline
        task = loop.scheduleTask(in: delay) { [generation] in
            guard generation == self.generation else { return }
            (self.deadline, self.task) = (nil, nil)
            action()
        }
    }

    func cancel() {
        task?.cancel()
        (deadline, task) = (nil, nil)
        generation += 1
    }
}
