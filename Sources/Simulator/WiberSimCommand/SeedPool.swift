import Foundation
import Synchronization
import WiberProcess
import WiberSim

/// Runs many seeds in parallel worker processes.
///
/// A trap in the code under test kills one worker, and counts as a violation of its current seed.
final class SeedPool: Sendable {
    private struct State {
        var next: UInt64
        var outcomes: [SeedOutcome] = []
        var failure: String?
    }

    /// The largest batch of seeds for one worker.
    ///
    /// Batches shrink towards the end, so that all workers finish together.
    private static let batchMax: UInt64 = 50

    private let end: UInt64
    private let scenario: Scenario
    private let jobs: Int
    private let finished: @Sendable (SeedOutcome, _ done: Int) -> Void
    private let state: Mutex<State>

    /// Creates a pool that runs `count` seeds, starting at `first`, on `jobs` workers.
    ///
    /// `finished` is called after each seed, from any thread, one call at a time.
    init(
        first: UInt64,
        count: UInt64,
        scenario: Scenario,
        jobs: Int,
        finished: @escaping @Sendable (SeedOutcome, _ done: Int) -> Void
    ) {
        let (end, overflow) = first.addingReportingOverflow(count)
        self.end = overflow ? .max : end
        self.scenario = scenario
        self.jobs = max(1, jobs)
        self.finished = finished
        state = Mutex(State(next: first))
    }

    /// Runs all seeds and blocks until they have finished.
    ///
    /// - Throws: ``WorkerError`` if a worker cannot be started.
    func run() throws -> [SeedOutcome] {
        DispatchQueue.concurrentPerform(iterations: jobs) { _ in
            while let batch = takeBatch() { run(batch) }
        }
        let (outcomes, failure) = state.withLock { ($0.outcomes, $0.failure) }
        if let failure { throw WorkerError(reason: failure) }
        return outcomes.sorted { $0.seed < $1.seed }
    }

    private func takeBatch() -> Range<UInt64>? {
        state.withLock { state in
            guard state.next < end, state.failure == nil else { return nil }
            let first = state.next
            let share = (end - first) / UInt64(4 * jobs)
            state.next = first + max(1, min(Self.batchMax, share))
            return first..<state.next
        }
    }

    /// Runs a batch of seeds, and starts a new worker after each crash.
    private func run(_ batch: Range<UInt64>) {
        var next = batch.lowerBound
        while next < batch.upperBound {
            do {
                next = try runWorker(next..<batch.upperBound)
            } catch {
                return state.withLock { $0.failure = "\(error)" }
            }
        }
    }

    /// - Returns: the next seed to run.
    private func runWorker(_ seeds: Range<UInt64>) throws -> UInt64 {
        let worker = try ChildProcess(
            [
                "sim", "worker", "--from", "\(seeds.lowerBound)", "--count", "\(seeds.count)",
                "--scenario", scenario.rawValue,
            ],
            streams: [STDOUT_FILENO, STDERR_FILENO],
            environment: ChildProcess.withoutBacktraces
        )
        var next = seeds.lowerBound
        var trap: String?
        let splitter = LineSplitter(lengthMax: .max)
        while let bytes = worker.read() {
            for line in splitter.lines(in: bytes) {
                if let outcome = try? JSONDecoder().decode(SeedOutcome.self, from: Data(line.utf8))
                {
                    next = outcome.seed + 1
                    note(outcome)
                } else if line.contains("Fatal error") {
                    trap = trap ?? line
                }
            }
        }
        worker.wait()
        guard next < seeds.upperBound else { return next }
        note(trapped(next, trap ?? "no error message; replay the seed to find the cause"))
        return next + 1
    }

    private func trapped(_ seed: UInt64, _ errorText: String) -> SeedOutcome {
        SeedOutcome(
            scenario: scenario.rawValue,
            seed: seed,
            traceHash: "",
            violations: ["trap: \(errorText)"],
            simulated: 0,
            operations: 0,
            acknowledged: 0,
            faults: 0,
            leaderChanges: 0,
            refusals: 0,
            snapshots: 0,
            membershipChanges: 0
        )
    }

    private func note(_ outcome: SeedOutcome) {
        state.withLock { state in
            state.outcomes.append(outcome)
            finished(outcome, state.outcomes.count)
        }
    }
}

/// A worker process of the simulator cannot be started.
struct WorkerError: Error, CustomStringConvertible {
    let reason: String

    /// An error message with the cause.
    var description: String { "A simulator worker failed: \(reason)" }
}
