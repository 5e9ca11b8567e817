import Foundation
import Synchronization

/// The thread that starts all child processes, and lives as long as this process.
///
/// The kernel ties a child's parent-death signal to the *thread* that created the child. A child of
/// a pool thread would receive the signal when the pool retires that thread.
///
/// A task that prefers this executor may block without holding up other tasks.
final class SpawnThread: TaskExecutor {
    private typealias Action = @Sendable () -> Void

    private let jobs = Mutex<[Action]>([])
    private let isWaiting = DispatchSemaphore(value: 0)

    init() {
        let thread = Thread { [self] in
            while true {
                isWaiting.wait()
                let job = jobs.withLock { $0.isEmpty ? nil : $0.removeFirst() }
                job?()
            }
        }
        thread.name = "spawn"
        thread.start()
    }

    /// Runs `body` on the thread.
    func run<Value: Sendable>(
        _ body: @escaping @Sendable () throws -> Value
    ) async throws -> Value {
        try await withCheckedThrowingContinuation { continuation in
            add { continuation.resume(with: Result(catching: body)) }
        }
    }

    func enqueue(_ job: consuming ExecutorJob) {
        let job = UnownedJob(job)
        add { [self] in job.runSynchronously(on: asUnownedTaskExecutor()) }
    }

    private func add(_ job: @escaping Action) {
        jobs.withLock { $0.append(job) }
        isWaiting.signal()
    }
}
