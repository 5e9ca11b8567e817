import Foundation
import Synchronization
import WiberBackup
import WiberShardContext

/// Runs archive jobs on threads of their own, so that a read never waits for an upload.
///
/// The store may hang forever, so not even the shutdown waits for these threads.
final class ArchiveThreads: Sendable {
    static let readersMax = 8
    static let writersMax = 11

    private let store: any ArchiveStore
    private let readers = Pool(name: "archive.read", threadsMax: readersMax)
    private let writers = Pool(name: "archive.write", threadsMax: writersMax)

    init(_ store: any ArchiveStore) { self.store = store }

    /// Runs a job, and calls `done` on an arbitrary thread.
    func run(
        _ job: ArchiveJob,
        done: @escaping @Sendable (Result<ArchiveAnswer, ArchiveError>) -> Void
    ) {
        let store = store
        (job.isRead ? readers : writers).add {
            done(Result { () throws(ArchiveError) in try job.run(on: store) })
        }
    }

    /// Threads that exist only while there are jobs, whose number the shard limits.
    ///
    /// Dispatch would share its few threads with the rest of the process, and so their priority.
    private final class Pool: Sendable {
        typealias Action = @Sendable () -> Void

        /// With this, the event loop gets three times the processor time of a competing job.
        private static let niceness: Int32 = 5

        private let name: String
        private let threadsMax: Int
        private let state = Mutex<(jobs: [Action], threads: Int)>(([], 0))

        init(name: String, threadsMax: Int) { (self.name, self.threadsMax) = (name, threadsMax) }

        func add(_ job: @escaping Action) {
            let needsThread = state.withLock { state in
                state.jobs.append(job)
                guard state.threads < threadsMax else { return false }
                state.threads += 1
                return true
            }
            guard needsThread else { return }
            let pool = Unmanaged.passRetained(self)
            var thread = pthread_t()
            let start: @convention(c) (UnsafeMutableRawPointer?) -> UnsafeMutableRawPointer? = {
                if let pool = $0 { Unmanaged<Pool>.fromOpaque(pool).takeRetainedValue().serve() }
                return nil
            }
            if pthread_create(&thread, nil, start, pool.toOpaque()) == 0 {
                pthread_detach(thread)
            } else {
                // The process has reached its limit on threads, and the job must not be lost.
                pool.release()
                DispatchQueue.global().async { while let job = self.next() { job() } }
            }
        }

        private func serve() {
            Thread.current.name = name
            // On Linux, this applies only to the calling thread.
            _ = nice(Self.niceness)
            while let job = next() { job() }
        }

        /// Takes a job, or counts the calling thread as ended.
        private func next() -> Action? {
            state.withLock { state in
                if state.jobs.isEmpty { state.threads -= 1 }
                return state.jobs.isEmpty ? nil : state.jobs.removeFirst()
            }
        }
    }
}
