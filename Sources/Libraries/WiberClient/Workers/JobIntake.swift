import Logging

/// Pulls a job for each free slot of a worker, and loses none on the way
/// (docs/design/jobs.md#the-swift-worker).
///
/// One pull is open at a time, and has an ID. A pull that has failed is repeated with the same ID,
/// which gets the jobs that the leader has sent in vain.
struct JobIntake: Sendable {
    /// The expiry of the last pull, without which silence would look like an empty queue.
    private static let lastExpiry = Duration.milliseconds(10)

    private let session: WorkerSession
    private let consumer: Consumer
    private let lease: Duration
    private var pullID = UniqueID.make()
    /// The jobs that have arrived under ``pullID``, and that a repeated pull could get again.
    private var arrived: [RunningJob] = []
    /// The number of jobs that may be on their way under ``pullID``.
    private var expectedCount = 0
    private var isFailing = false

    /// Finds the queue, and waits while it is unavailable.
    init(for session: WorkerSession) async throws {
        self.session = session
        consumer = try await Self.findConsumer(of: session)
        // No worker could renew the lease of a queue with `ack_wait: 0s`.
        let ackWait =
            (consumer.configuration.backoff.min() ?? consumer.configuration.ackWait).flatMap {
                $0 < .milliseconds(1) ? nil : $0
            }
            ?? .seconds(60)
        lease = session.worker.options.lease ?? min(ackWait, JobWorker.leaseMax)
    }

    /// Starts jobs until the task is cancelled.
    ///
    /// - Throws: ``WiberError/Code/cancelled``, or a permanent error.
    mutating func run() async throws {
        let puller = try makePuller()
        while let count = try await session.freeSlots() {
            // Only a cancellation ends the wait with an error.
            guard let limit = try? await session.worker.options.admit?() ?? count else { return }
            try await pull(min(count, limit), expiry: Puller.expiryMax, with: puller)
        }
    }

    /// Withdraws the open pull, and passes its jobs to the session, which releases them.
    mutating func close() async throws {
        // The pull of an ordinary consumer has no ID, and ends with its inbox.
        guard consumer.isQueue else { return }
        let puller = try makePuller()
        while expectedCount > 0 {
            try await pull(expectedCount, expiry: Self.lastExpiry, with: puller)
        }
    }

    private func makePuller() throws -> Puller {
        try Puller(consumer, consumer.isQueue ? .init(lease: lease, id: pullID) : .init())
    }

    /// Sends one request, and pauses if it fails.
    private mutating func pull(_ count: Int, expiry: Duration, with puller: Puller) async throws {
        try await detachArrivedJobs()
        expectedCount = count
        if consumer.isQueue { puller.options.id = pullID }
        await puller.start(count: count, expiry: expiry)
        while puller.isPulling {
            switch await puller.next() {
            case .message(let message):
                let job = RunningJob(message, from: consumer, lease: lease)
                arrived.append(job)
                expectedCount -= 1
                session.start(job)
            case .ended(hasLoss: false): break
            case .ended(hasLoss: true):
                let loss = WiberError(.unavailable, "A job was lost on its way to the worker.")
                return try await recover(from: loss, puller)
            case .failed(let error): return try await recover(from: error, puller)
            }
        }
        (pullID, arrived, expectedCount) = (UniqueID.make(), [], 0)
        if isFailing { session.log(.info, "the queue is available again") }
        isFailing = false
    }

    private mutating func recover(from error: WiberError, _ puller: Puller) async throws {
        guard consumer.topic.jetStream.canRetry(after: error) else { throw error }
        if !isFailing { Self.warn(of: error, in: session) }
        isFailing = true
        // A late delivery of the failed request would duplicate that of the repeated one.
        try puller.changeInbox()
        try await puller.recover(from: error, until: nil)
    }

    /// Renews the leases of the jobs that have arrived, which takes them out of their pull.
    private mutating func detachArrivedJobs() async throws {
        guard !arrived.isEmpty else { return }
        try await withThrowingDiscardingTaskGroup { [arrived] group in
            for job in arrived { group.addTask { try await job.renew() } }
        }
        arrived = []
    }

    private static func findConsumer(of session: WorkerSession) async throws -> Consumer {
        let queue = session.worker.queue
        var backoff = Backoff()
        while true {
            do {
                let consumer = try await checkedConsumer(of: session.worker)
                if try await consumer.info().isPaused {
                    session.log(.warning, "the queue is paused")
                }
                return consumer
            } catch let error as WiberError where queue.topic.jetStream.canRetry(after: error) {
                warn(of: error, in: session)
                try await backoff.pause()
            } catch var error as WiberError where session.worker.options.consumer == nil {
                // The library cannot quote for a shell, so its advice has only harmless names.
                let isPlain: Bool = queue.name.isAlphanumeric(or: "_-") && queue.name.first != "-"
                let advice = "Create it with `wiber queue add \(isPlain ? queue.name : "NAME")`."
                if error.code == .topicNotFound {
                    error.message = "Queue \(queue.name) does not exist. \(advice)"
                } else if error.code == .consumerNotFound {
                    error.code = .unsupported
                    error.message =
                        "Topic \(queue.name) is not a job queue, or its creation was interrupted."
                }
                throw error
            }
        }
    }

    private static func checkedConsumer(of worker: JobWorker) async throws -> Consumer {
        guard let name = worker.options.consumer else {
            let consumer = try await worker.queue.workers()
            try consumer.requireQueue(for: "A worker")
            return consumer
        }
        let consumer = try await worker.queue.topic.consumer(name)
        guard !consumer.isQueue else {
            throw WiberError(.unsupported, "\(worker.queue.name) is a job queue. Name no consumer.")
        }
        let settings = consumer.configuration
        guard settings.ackPolicy == .explicit, settings.fields["deliver_subject"].text == nil else {
            let text = "A worker needs a pull consumer with explicit acks, and \(name) is not one."
            throw WiberError(.unsupported, text)
        }
        return consumer
    }

    private static func warn(of error: WiberError, in session: WorkerSession) {
        session.log(.warning, "cannot pull jobs, trying again", ["reason": "\(error.message)"])
    }
}
