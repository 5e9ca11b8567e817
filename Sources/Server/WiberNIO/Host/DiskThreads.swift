import Dispatch
import NIOPosix
import WiberShardContext

/// The threads that do a shard's blocking disk work: several for reads, and one for each other kind.
struct DiskThreads: Sendable {
    let log = NIOThreadPool(numberOfThreads: 1)
    let flush = NIOThreadPool(numberOfThreads: 1)
    let mark = NIOThreadPool(numberOfThreads: 1)
    let read = NIOThreadPool(numberOfThreads: ReadScheduler.threadCount)

    func start() {
        for (pool, role) in [(log, "log"), (flush, "flush"), (mark, "mark"), (read, "read")] {
            pool.start()
            // Each of these jobs waits for the others, so every thread runs exactly one.
            let named = DispatchGroup()
            for _ in 0..<pool.numberOfThreads { named.enter() }
            for _ in 0..<pool.numberOfThreads {
                pool.submit { state in
                    named.leave()
                    guard state == .active else { return }
                    ThreadName.set(role)
                    _ = named.wait(timeout: .now() + 1)
                }
            }
        }
    }

    /// Waits for the running jobs, and ends the threads.
    func stop() async {
        for pool in [log, flush, mark, read] { try? await pool.shutdownGracefully() }
    }
}
