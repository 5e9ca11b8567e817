import Foundation
import Synchronization

/// Runs benchmark clients in parallel, one per thread.
enum WorkerPool {
    /// Runs `work` on `count` threads, and calls `watch` every 100 ms until all have finished.
    ///
    /// - Throws: the error of the first worker that failed, by index, after all have finished.
    static func run<Result: Sendable>(
        _ count: Int,
        watch: () -> Void,
        work: @escaping @Sendable (Int) throws -> Result
    ) throws -> [Result] {
        let results = Mutex<[Int: Swift.Result<Result, any Error>]>([:])
        let group = DispatchGroup()
        for worker in 0..<count {
            group.enter()
            Thread.detachNewThread {
                let result = Swift.Result { try work(worker) }
                results.withLock { $0[worker] = result }
                group.leave()
            }
        }
        while group.wait(timeout: .now() + .milliseconds(100)) == .timedOut { watch() }
        return try results.withLock { found in
            try (0..<count).compactMap { try found[$0]?.get() }
        }
    }

    /// The number of messages for one of `count` workers.
    static func share(of messages: Int, _ worker: Int, among count: Int) -> Int {
        messages / count + (worker < messages % count ? 1 : 0)
    }
}

/// A countdown latch that opens when all workers have arrived or one has failed.
final class Gate: Sendable {
    private struct State {
        var missing: Int
        var isBroken = false
    }
    private let state: Mutex<State>

    init(_ count: Int) { state = Mutex(State(missing: count)) }

    func arrive() { state.withLock { $0.missing -= 1 } }

    /// Whether all workers have arrived, or one has failed.
    var isOver: Bool { state.withLock { $0.missing <= 0 || $0.isBroken } }

    /// Releases all waiting threads after a worker has failed.
    func abandon() { state.withLock { $0.isBroken = true } }

    /// - Returns: `false` if a worker has failed.
    func wait() -> Bool {
        while true {
            let (isOpen, isBroken) = state.withLock { ($0.missing <= 0, $0.isBroken) }
            if isBroken { return false }
            if isOpen { return true }
            usleep(200)
        }
    }
}

/// A counter that workers increment and the progress display reads.
final class Tally: Sendable {
    private let value = Atomic<Int>(0)
    func add(_ count: Int) { value.add(count, ordering: .relaxed) }
    var count: Int { value.load(ordering: .relaxed) }
}
