import Dispatch
import Synchronization

/// Runs tasks on a serial queue, which has a thread of its own while it has work.
///
/// Swift's shared pool never interrupts a task, so a few busy handlers would hold up all requests
/// there. The kernel does interrupt these threads.
final class RequestExecutor: TaskExecutor {
    private let home: DispatchQueue
    private let borrowed = Mutex<RequestExecutor?>(nil)

    /// Creates an executor with the queue of `other`, or else with a new one.
    init(sharing other: RequestExecutor? = nil) {
        home = other?.home ?? DispatchQueue(label: "wiber.http")
    }

    /// Uses the queue of `other` from the next suspension on, or its own again for `nil`.
    func borrowQueue(of other: RequestExecutor?) { borrowed.withLock { $0 = other } }

    func enqueue(_ job: consuming ExecutorJob) {
        let job = UnownedJob(job)
        let queue = borrowed.withLock { $0?.home } ?? home
        queue.async { [self] in job.runSynchronously(on: asUnownedTaskExecutor()) }
    }
}
