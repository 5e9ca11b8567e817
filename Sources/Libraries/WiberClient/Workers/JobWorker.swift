import Logging
public import ServiceLifecycle
import UnixSignals

/// Runs a handler for each job of a ``Queue``, and keeps the job's lease while the handler runs.
///
/// ```swift
/// try await JobWorker(queue, concurrency: 8) { job in
///     try await send(job.payload.decode(Mail.self))
/// }.runUntilSignal()
/// ```
///
/// The job is done when the handler returns, and the attempt has failed when it throws.
/// ``JobError`` has the other endings. A job can run twice, so the handler must be safe to repeat.
public struct JobWorker: Service, Sendable {
    /// The time limits of a worker, and its observer.
    public struct Options: Sendable {
        /// The time after which a handler is cancelled, and its attempt has failed.
        public var timeLimit: Duration?
        /// How long a graceful shutdown waits before it cancels the handlers.
        public var gracePeriod: Duration
        /// How long a cancelled handler may take to return.
        ///
        /// The worker then answers for the job, and ignores the handler's outcome. The handler
        /// counts for the concurrency until it returns.
        public var cancellationTimeout = Duration.seconds(5)
        /// How long a job stays with a silent worker, up to 12 hours; by default, the ack wait.
        public var lease: Duration?
        /// The time between two renewals of a lease, of which the worker takes at most a third.
        ///
        /// The worker learns of a cancel with the next renewal.
        public var renewalInterval = Duration.seconds(2)
        /// The time before the end of a lease at which a handler is cancelled, if no renewal has
        /// succeeded.
        ///
        /// The worker takes at most a quarter of the lease.
        package var leaseMargin = Duration.zero
        /// A consumer of an ordinary topic, from which the worker pulls in place of a queue's.
        ///
        /// Its handler must neither return a result nor release a job.
        package var consumer: String?
        /// Waits before each pull, and returns the most jobs that the pull may take.
        package var admit: (@Sendable () async throws -> Int)?
        /// Is called once for each job that the worker has received, after the answer.
        public var onReport: (@Sendable (Report) -> Void)?

        /// Creates options, by default without a time limit.
        public init(
            timeLimit: Duration? = nil,
            gracePeriod: Duration = .seconds(20),
            lease: Duration? = nil
        ) {
            self.timeLimit = timeLimit
            self.gracePeriod = gracePeriod
            self.lease = lease
        }
    }

    /// The size of the largest result, in bytes, unless the server's `max_payload` is lower.
    ///
    /// A job with a larger result is still done. The worker logs a warning, and the job's status
    /// has ``Queue/Job/Status/isResultDropped``.
    public static let resultBytesMax = 1_020 << 10
    static let leaseMax = Duration.seconds(12 * 3_600)

    let queue: Queue
    let concurrency: Int
    let options: Options
    let handler: @Sendable (RunningJob) async throws -> Payload?

    /// Creates a worker whose jobs have no result.
    public init(
        _ queue: Queue,
        concurrency: Int = 1,
        options: Options = Options(),
        handler: @escaping @Sendable (RunningJob) async throws -> Void
    ) {
        self.init(queue, concurrency, options) { job in
            try await handler(job)
            return Payload()
        }
    }

    /// Creates a worker that stores the handler's value as the job's result, in JSON.
    ///
    /// If the value cannot be encoded, the job is still done, and its result counts as dropped.
    /// For bytes, return a ``RawResult``.
    public init<Output: Encodable & Sendable>(
        _ queue: Queue,
        concurrency: Int = 1,
        options: Options = Options(),
        handler: @escaping @Sendable (RunningJob) async throws -> Output
    ) {
        self.init(queue, concurrency, options) { job in
            let output = try await handler(job)
            if let raw = output as? RawResult { return raw.payload }
            do {
                return try .json(output)
            } catch {
                job.warn("cannot encode the result of a job that is done", reason: "\(error)")
                return nil
            }
        }
    }

    private init(
        _ queue: Queue,
        _ concurrency: Int,
        _ options: Options,
        encoding handler: @escaping @Sendable (RunningJob) async throws -> Payload?
    ) {
        var jetStream = queue.topic.jetStream
        jetStream.makesOneAttempt = false
        self.queue = Queue(topic: Topic(name: queue.name, jetStream: jetStream))
        self.concurrency = concurrency
        self.options = options
        self.handler = handler
    }

    /// Runs jobs until the graceful shutdown of a `ServiceGroup`, or until the task is cancelled.
    ///
    /// A shutdown stops pulling, and waits for ``Options/gracePeriod``. It then cancels the
    /// handlers, and releases their jobs without using up an attempt. Cancelling the task does the
    /// same without a grace period. The worker outlasts temporary errors, however long they last.
    ///
    /// - Throws: ``WiberError/Code/topicNotFound``, ``WiberError/Code/permissionDenied``,
    ///   ``WiberError/Code/unsupported`` if the topic is not a queue, and any other permanent error.
    ///   It throws ``WiberError/Code/timeout`` if a shutdown has left a job without an answer.
    public func run() async throws { try await WorkerSession(self).run() }

    /// Runs jobs like ``run()``, and also shuts down gracefully when `stop` returns.
    ///
    /// `stop` must return when its task is cancelled.
    public func run(until stop: @escaping @Sendable () async -> Void) async throws {
        try await run(beside: { session in
            await stop()
            session.advance(to: .draining)
        })
    }

    /// Runs jobs like ``run()``, and shuts down gracefully on SIGINT or SIGTERM.
    ///
    /// A second signal ends the grace period. This replaces the process's handlers of both signals,
    /// so use it only in a program that does nothing else.
    public func runUntilSignal() async throws {
        let signals = await UnixSignalsSequence(trapping: .sigint, .sigterm)
        try await run(beside: { session in
            var next = WorkerSession.Phase.draining
            for await _ in signals {
                session.advance(to: next)
                next = .stopping
            }
        })
    }

    /// Runs one attempt of one job, for the test of a handler.
    package func runOnce() async throws { try await WorkerSession(self, runsOnce: true).run() }

    private func run(beside control: @escaping @Sendable (WorkerSession) async -> Void) async throws
    {
        let session = try WorkerSession(self)
        try await withThrowingTaskGroup(of: Void.self) { group in
            group.addTask { await control(session) }
            defer { group.cancelAll() }
            try await session.run()
        }
    }

    func validate() throws {
        func require(_ condition: Bool, _ text: String) throws {
            if !condition { throw WiberError(.invalidArgument, text) }
        }
        try require(concurrency > 0, "A worker's concurrency must be at least 1.")
        try require(
            options.lease.map { $0 > .zero && $0 <= Self.leaseMax } ?? true,
            "A worker's lease must be greater than zero, and at most 12 hours."
        )
        try require(
            options.renewalInterval > .zero && options.timeLimit ?? .seconds(1) > .zero,
            "A worker's time limit and renewal interval must be greater than zero."
        )
    }
}
