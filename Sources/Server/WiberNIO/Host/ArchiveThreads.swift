import Dispatch
import NIOCore
import WiberBackup
import WiberNode
import WiberShardContext

/// Runs archive writes and reads on separate threads, so that a read never waits for a write.
///
/// The store may hang forever, so not even the shutdown waits for these threads.
final class ArchiveThreads: Sendable {
    private let store: any ArchiveStore
    private let writing = DispatchQueue(label: "wiber.archive.write")
    private let reading = DispatchQueue(label: "wiber.archive.read")

    init(_ store: any ArchiveStore) { self.store = store }

    /// Runs a job, and calls `done` on an arbitrary thread.
    func run(
        _ job: ArchiveJob,
        done: @escaping @Sendable (Result<ArchiveAnswer, ArchiveError>) -> Void
    ) {
        let store = store
        (job.isRead ? reading : writing).async {
            done(Result { () throws(ArchiveError) in try job.run(on: store) })
        }
    }
}
