import Testing
import WiberClient
import WiberEmbedded

/// Passes values from a handler to its test, or back.
struct Channel<Value: Sendable>: Sendable {
    private let pipe = AsyncStream<Value>.makeStream()

    func send(_ value: Value) { pipe.continuation.yield(value) }

    func next() async throws -> Value {
        for await value in pipe.stream { return value }
        throw CancellationError()
    }
}

/// A queue, and the means to observe and to stop one worker.
struct WorkerRig: Sendable {
    let node: EmbeddedNode
    let queue: Queue
    let reports = Channel<JobWorker.Report>()
    let started = Channel<RunningJob>()
    private let stop = Channel<Void>()

    /// Runs `body` with the queue `mail`, whose leases and retries never end by themselves.
    static func with(
        _ settings: [String: String] = [:],
        _ body: @escaping @Sendable (WorkerRig) async throws -> Void
    ) async throws {
        let settings = settings.merging(["ack_wait": "1h", "retry": "1h"]) { own, _ in own }
        try await withWiberNode { node in
            let queue = try await node.createQueue("mail", settings: settings)
            try await body(WorkerRig(node: node, queue: queue))
        }
    }

    /// Returns options with quick renewals, and with time for a busy machine.
    func options(_ change: (inout JobWorker.Options) -> Void = { _ in }) -> JobWorker.Options {
        var options = JobWorker.Options(gracePeriod: .seconds(3_600))
        options.renewalInterval = .milliseconds(20)
        options.cancellationTimeout = .seconds(3_600)
        options.onReport = reports.send
        change(&options)
        return options
    }

    /// A handler that runs until it is interrupted.
    @Sendable func hang(_ job: RunningJob) async throws {
        started.send(job)
        await cancellation()
        throw CancellationError()
    }

    func shutDown() { stop.send(()) }

    /// Runs a worker during `body`, and then waits for its graceful shutdown.
    func run(_ worker: JobWorker, during body: () async throws -> Void) async throws {
        async let run: Void = worker.run { try? await stop.next() }
        try await body()
        shutDown()
        try await run
    }

    /// Repeats a request until its answer is the expected one.
    func until(_ condition: () async throws -> Bool) async throws {
        while try await !condition() {}
    }
}
