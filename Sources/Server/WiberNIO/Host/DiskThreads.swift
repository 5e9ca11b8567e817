import NIOPosix

/// The threads that do a shard's blocking disk work, one for each kind of job.
struct DiskThreads: Sendable {
    let log = NIOThreadPool(numberOfThreads: 1)
    let flush = NIOThreadPool(numberOfThreads: 1)
    let mark = NIOThreadPool(numberOfThreads: 1)
    let read = NIOThreadPool(numberOfThreads: 1)

    func start() {
        for (thread, role) in [(log, "log"), (flush, "flush"), (mark, "mark"), (read, "read")] {
            thread.start()
            thread.submit { _ in ThreadName.set(role) }
        }
    }

    /// Waits for the running jobs, and ends the threads.
    func stop() async {
        for thread in [log, flush, mark, read] { try? await thread.shutdownGracefully() }
    }
}
